// Package mcpendpoint tests the MCP endpoint with third-party clients and agent frameworks. It installs
// pinned versions from npm into the user's cache, once per machine. It needs Node.js 26 and Python 3.15.
package mcpendpoint
