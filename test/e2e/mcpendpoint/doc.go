// Package mcpendpoint tests the MCP endpoint with third-party clients and agent frameworks. It installs
// pinned versions from npm into the user's cache, once per machine. It needs Node.js 20 and Python 3.11.
package mcpendpoint
