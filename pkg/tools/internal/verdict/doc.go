// Package verdict decides what a tool's response proves. The HTTP, MCP, exec and
// SQL adapters share it.
//
// A verdict needs a response on which every applicable rule could be evaluated
// ([Decide]). Absence needs a search result that is present and complete
// ([Search]). Anything else is unknown.
//
// The package judges one response. The reconciler decides whether that response
// covers the operation's earlier attempts.
package verdict
