// Package remote is an HTTP service that misbehaves on command, and keeps a ledger for comparison
// with Leasehold's.
//
// Each [Endpoint] behaves as one tool class. Every request, refusal and effect is written to the
// ledger file before the response. An armed fault hits one request that would have caused a new
// effect.
//
// The file is not synced after each line, because the test never crashes this service. The service
// is not built for speed.
package remote
