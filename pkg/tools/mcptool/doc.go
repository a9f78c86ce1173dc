// Package mcptool provides the adapter for MCP servers, over stdio or streamable
// HTTP.
//
// Each call sends at most one tools/call message, without redirects, HTTP
// connection reuse or retry on a new session. Whether it was sent is recorded in
// the transport, because SDK errors do not tell. A server's readOnlyHint lowers a
// tool's risk only with [Config.TrustAnnotations]. No other annotation ever does.
//
// Each tenant has its own HTTP session or process, unless
// [Server.ProcessPerTenant] is false. A run cannot rely on a session's state: its next call
// may use another session.
//
// The server may still execute a message twice. A malformed or oversized response
// can end a shared session, which makes all its calls in flight unknown.
package mcptool
