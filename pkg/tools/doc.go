// Package tools defines the interface between Leasehold and remote services.
//
// An [Adapter] makes one call and returns an [Outcome]. A tool's [Capabilities]
// declare what is safe when the outcome is unknown, and [Converge] uses them to
// choose the next step. Only evidence resolves an operation; timeouts and
// exhausted retries never do. To add a kind of adapter, write a [Factory].
//
// Capabilities are trusted, not verified. Declaring deduplication for a service
// that lacks it can duplicate effects.
//
// The package does not access the database.
package tools
