// Package python tests Python workflows and tools with real processes. `make test-python` runs it,
// and `make deploys` the test of generated edits.
// The tests in clients/python cover misuse, types and the pytest fixture.
package python
