// Package api serves the JSON API under /api/v1. It parses requests, checks the caller's role,
// calls package control and renders the result. The OpenAPI document is generated from the
// route definitions. An error's type (RFC 9457) says whether anything may have changed.
//
// It does not authenticate: Options.Who supplies the caller.
package api
