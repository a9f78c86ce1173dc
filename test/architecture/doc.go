// Package architecture tests the repository's layout, import rules and source rules.
package architecture
