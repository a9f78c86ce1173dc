// Package mirror keeps twenty endless copies running on real processes. It pauses, resumes, stops, drops, cancels and terminates
// them at random, while it kills, deploys and freezes those processes.
//
// No call may write after its workflow or an operator has been told that it has ended, or after its successor has begun. The only
// exception is one request of a process that was frozen. In the end, each remaining copy equals the source, and each dropped one is empty.
//
// SEED is the seed of the actions. The release tier has a longer run. The test binary is also the processes' program.
package mirror
