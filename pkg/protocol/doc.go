// Package protocol defines the identifiers, states, errors and encodings shared by
// all Leasehold components. It uses neither SQL nor the network. See
// pkg/protocol/README.md for the design.
//
// # Guarantees
//
//   - Operation IDs are stable across attempts ([NewOperationID]).
//   - States change only as [RunStatus.CanBecome] and [OperationStatus.CanBecome]
//     allow.
//   - Equal requests have equal digests on every machine and in every release
//     ([Canonical], [Digest]).
//   - Numbers are never rounded ([Lookup], [Substitute], [ToStorable]).
//   - A worker starts no step while its lease is unconfirmed ([Trust]), and its
//     work is cancelled when the lease is lost or cannot be confirmed in time
//     ([Heartbeat]).
//   - A refusal and a missing response are always different errors.
//
// # Limitations
//
//   - Two workers can compute for one run at once. The database rejects the stale
//     worker's writes by owner and epoch.
//   - A cancelled step may already have had an effect.
//   - Clocks of different machines are never compared.
//   - A digest does not keep a request secret.
package protocol
