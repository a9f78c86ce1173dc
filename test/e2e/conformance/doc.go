// Package conformance checks that testdata/matrix.golden matches the recorded
// conformance results of the built-in adapters.
package conformance
