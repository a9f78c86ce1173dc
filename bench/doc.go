// Command bench measures Leasehold on a PostgreSQL of its own and says, figure by
// figure, whether a goal is met.
//
// It promises: every baseline is measured in the same run, on the same server, with
// fsync and synchronous_commit on; task creation is inside both clocks or outside both;
// the sides of a comparison take turns, and the median of each counts;
// a missed goal is printed as missed and is not an error; an error in one experiment
// does not lose the figures of the others.
//
// It does not promise absolute numbers: client and server share the machine,
// and so does whatever else runs on it.
//
// A run measures the default figures, unless -all or -only asks for others.
//
// Standard output has one JSON object a line, the first a header (machine,
// versions, settings) and then one for each figure. Standard error has tables
// for people. docs/reference/benchmarks.md explains the figures.
package main
