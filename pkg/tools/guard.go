package tools

import (
	"encoding/json"
	"errors"

	"github.com/leasehold/leasehold/pkg/protocol"
)

// Guard applies a tool's data policy to calls. It decrypts requests, and encrypts
// or masks outcomes before they are stored. Only dispatchers and reconcilers can
// decrypt.
type Guard interface {
	// Open returns the decrypted request and a function, keep, that must be applied to
	// the outcome before any other use. Errors contain no secrets.
	Open(req Request) (opened Request, keep func(Outcome) Outcome, err error)
	// Keep applies the policy to an outcome from a callback.
	Keep(id protocol.OperationID, o Outcome) Outcome
}

// errSealed stops ciphertext from being sent to a tool as if it were the value.
var errSealed = errors.New("the request has an encrypted field that is not in this process's data.request policy for the tool; " +
	"add its encrypt rule, or cancel the run, which starts its undos")

// RefuseSealed returns an error if body still contains an encrypted value.
func RefuseSealed(body json.RawMessage) error {
	if !protocol.HoldsSealed(body) {
		return nil
	}
	_, err := protocol.ReplaceSealed(body, func(protocol.Sealed) (json.RawMessage, error) { return nil, errSealed })
	return err
}
