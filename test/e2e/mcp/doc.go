// Package mcp tests the MCP adapter against third-party servers. It installs pinned versions from
// npm into the user's cache, once per machine.
package mcp
