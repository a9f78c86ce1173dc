// Package conformance collects what the built-in adapters came to when their own
// tests put them through the conformance kit, and holds docs/reference/tools/conformance.md to it.
package conformance
