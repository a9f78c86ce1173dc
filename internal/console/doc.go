// Package console serves the web interface for operators. Pages are rendered on the server
// and work without JavaScript, which only refreshes them.
//
// Every query and action goes through package control. Each form requires a reason, and
// decisions carry the revision or digest that the operator saw.
//
// It does not authenticate: Options.Who supplies the user.
package console
