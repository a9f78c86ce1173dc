// Package conformance checks that docs/reference/tools/conformance.md matches the recorded
// conformance results of the built-in adapters.
package conformance
