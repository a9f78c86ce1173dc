// Package agent tests the agent workflow on the stock processes, with a scripted model server.
// Package mcp has the tests that kill the worker after every write.
package agent
