// Command bench measures Leasehold on a private PostgreSQL and reports whether each figure meets
// its goal.
//
// Every baseline is measured in the same run, on the same server, with fsync and synchronous_commit
// on. Task creation is timed on both sides or on neither. The sides of a comparison alternate, and
// each reports its median and range. A missed goal is reported but is not an error. A failed
// experiment does not affect the figures of the others.
//
// Absolute numbers are not reliable, because client and server share the machine with any other
// load.
//
// A run measures every figure except the comparison with Temporal, which -all and -report add.
//
// Standard output has one JSON object per line: a header (machine, versions, settings) and then one
// for each figure. Standard error has readable tables. bench/README.md explains the
// figures.
package main
