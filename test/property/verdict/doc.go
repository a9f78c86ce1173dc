// Package verdict checks that the ledger's final verdicts match what a remote did.
//
// Its property test runs a dispatcher and a reconciler on PostgreSQL against an
// HTTP server whose behaviour on each attempt is generated from a seed:
//
//	go test -tags release ./test/property/verdict -seed 7
//
// The seed fixes the remote's behaviour, not the scheduling. Process and database
// failures are covered by test/chaos.
package verdict
