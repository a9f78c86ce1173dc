// Package holding defines the messages between the tests and the holder program.
package holding

import (
	"encoding/json"

	"github.com/leasehold/leasehold/pkg/protocol"
	"github.com/leasehold/leasehold/pkg/store"
)

// Command is one call.
type Command struct {
	// Do is open, acquire, renew, confirm, release, or a store.WriteKind.
	Do         string
	Lease      protocol.Lease
	Expected   protocol.Revision
	Call       protocol.CallID
	TTLMS      int64
	Payload    json.RawMessage
	Operations []store.NewOperation
}

// Response is the result of a Command. Outcome is "ok" or the name of the error.
type Response struct {
	Outcome  string
	Error    string
	Lease    protocol.Lease
	Revision protocol.Revision
}
