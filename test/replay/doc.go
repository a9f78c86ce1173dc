// Package replay is a property test of deterministic replay. It generates workflows from seeds and
// runs each on a real worker and PostgreSQL: once undisturbed, and then with interruptions. The
// result and the effects per business intent must agree. Run other seeds with -seed and -programs.
package replay
