// Package python tests Python workflows and tools with real processes. It runs the apps in testdata, with
// the entries that `leasehold tool entries` prints. A mock service logs their effects.
//
//   - `make test-python` runs the tests that have no tag of their own. Its generated programs are not shrunk.
//     Their tool without a key is killed only after its effect, because an operator would have to decide otherwise.
//     ONLY=Generated selects the test that a Go and a Python workflow execute the same program alike.
//   - `make deploys` (tag deploys) generates a workflow for each edit in internal/deploy/edit.go, and deploys
//     the edit while tasks wait. An operator then rolls back, deploys a fix, or follows each cause's advice.
//     Processes have default settings, but each deploy skips the backoffs.
//   - `make test-frameworks` (tag frameworks) runs agents on a scripted model, with the versions in
//     testdata/frameworks/requirements. The app exits if its Python code contacts any host but loopback.
//     ONLY is a regular expression for adk, anthropic, langchain, langgraph, openai, pydantic and strands,
//     and for the guide's example and snippets.
//   - `make slow-tools` (tag slowtools) waits through long calls and outages, with default settings.
//
// They need Linux and Python 3.15. The tests in clients/python cover misuse, types and the pytest fixture.
package python
