// Package tools defines the interface between Leasehold and remote services.
//
// An [Adapter] makes one call and returns an [Outcome]. A tool's [Capabilities]
// declare what is safe when the outcome is unknown, and the reconciler uses them to
// choose the next step. Only evidence resolves an operation; timeouts and
// exhausted retries never do. To add a kind of adapter, write a [Factory].
//
// Capabilities are trusted, not verified. Declaring deduplication for a service
// that lacks it can duplicate effects.
//
// The package does not access the database.
//
// # Names that adapter authors need
//
//   - making a call: [Adapter], [Request], [Outcome], [Kind] and [Ending];
//   - optional interfaces: [Querier], [Canceller], [Bounded], [Describer], and [Lister] with its [Effect];
//   - declaring what is safe: [Capabilities], [CapabilityConfig], [Class] and the OnCancel constants;
//   - creating the adapter: [Factory], [Deps] and [Secret].
//
// # Names that adapter authors do not need
//
// The other names are exported for the reconciler, the console and the code that starts the roles:
//
//   - resolving unknown operations: [Converge], [Facts], [Step], [Action] and [RoundsBeforePerson];
//   - the limits of that recovery: [Legal], [Legality] and [Always];
//   - an operator's decisions: [Choices], [Choice], [Decision] and [Desk];
//   - the tools of a process: [Tool], [Registry], [NewRegistry], [Rate] and [Fleet];
//   - stored and built-in capabilities: [ParseCapabilities] and [DescribeCapabilities];
//   - data policies: [Guard], [Hidden] and [RefuseSealed].
package tools
