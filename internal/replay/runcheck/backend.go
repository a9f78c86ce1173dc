package runcheck

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"strings"

	"github.com/leasehold/leasehold/internal/hosted/hosting"
	"github.com/leasehold/leasehold/internal/replay"
	"github.com/leasehold/leasehold/internal/replay/dryrun"
	"github.com/leasehold/leasehold/internal/vocab"
	"github.com/leasehold/leasehold/pkg/protocol"
)

// backend stands in for the worker during one replay.
type backend struct {
	replay.ReadOnly

	ctx       context.Context
	interrupt context.CancelCauseFunc
	source    Source
	run       Recorded
	progress  dryrun.Progress
}

// sourceError is a failed read, which says nothing about the code.
type sourceError struct{ error }

func (e sourceError) Unwrap() error { return e.error }

// checkRead ends the replay if a read has failed.
func (b *backend) checkRead(err error) error {
	if err != nil {
		b.interrupt(sourceError{err})
	}
	return err
}

// Ready returns an error once the replay has been interrupted or has timed out, which stops code that keeps looping over steps.
func (b *backend) Ready(context.Context) error { return context.Cause(b.ctx) }

// ObserveDryRun implements engine.Backend.
func (b *backend) ObserveDryRun(p dryrun.Progress) { b.progress = p }

// RecordedRequest lets the engine name the fields that differ.
func (b *backend) RecordedRequest(id protocol.OperationID) (json.RawMessage, error) {
	return b.source.Request(b.ctx, id)
}

// WriterShape lets the engine compare the input, or a child's result, with the type that wrote it.
func (b *backend) WriterShape(child protocol.TaskID) (fields []string, err error) {
	if child == "" {
		fields, err = b.source.WriterShape(b.ctx, b.run.RunID)
	} else {
		fields, err = b.source.ResultShape(b.ctx, child)
	}
	return fields, b.checkRead(err)
}

// Host lets the engine run the workflow of an app.
func (b *backend) Host() hosting.Worker { return b }

// SetAppRoom implements hosting.Worker. It does nothing, because a check keeps no parked run in the app's memory.
func (*backend) SetAppRoom(int64) {}

// Interrupt implements hosting.Worker.
func (b *backend) Interrupt(cause error) { b.interrupt(cause) }

// AwaitApp implements hosting.Worker.
func (*backend) AwaitApp(context.Context) bool { return false }

// TraceParent implements hosting.Worker. A check is not traced.
func (*backend) TraceParent() string { return "" }

// EncryptedFields implements hosting.Worker. It returns nil, because a check calls no model to which an encrypted field could leak.
func (*backend) EncryptedFields(string) []string { return nil }

// ProtectedResult implements hosting.Worker. It returns nil, because a check stores no undo request
// into which a protected result could leak.
func (*backend) ProtectedResult(string) []string { return nil }

// ProtectedFields implements hosting.Worker.
func (b *backend) ProtectedFields(tool string) []string {
	fields, err := b.source.ProtectedFields(b.ctx, tool)
	if b.checkRead(err) != nil {
		return []string{""}
	}
	return fields
}

// seal is a workflow.Seal that needs no keys. Instead of encrypting a value, it copies the ciphertext from the recorded request.
// Encrypted fields therefore always match the record, and the other fields are still compared.
func (b *backend) seal(_, document, _ string, request json.RawMessage, as *protocol.Sealing, template bool) (json.RawMessage, *protocol.Sealing, error) {
	if as == nil || len(as.Fields) == 0 {
		return request, nil, nil
	}
	var recorded json.RawMessage
	var err error
	if template {
		recorded, err = b.recordedUndo(protocol.OperationID(strings.TrimSuffix(document, "#compensate")))
	} else {
		recorded, err = b.source.Request(b.ctx, protocol.OperationID(document))
	}
	if err != nil {
		return nil, nil, b.checkRead(err)
	}
	for _, field := range as.Fields {
		sealed, err := protocol.Replace(request, field, func(value json.RawMessage) (json.RawMessage, error) {
			if _, done := protocol.ParseSealed(value); done {
				return value, nil
			}
			return protocol.Lookup(recorded, field)
		})
		if err == nil {
			request = sealed
		} else if !errors.Is(err, protocol.ErrNotFound) {
			return nil, nil, err
		}
	}
	return request, as, nil
}

// recordedUndo returns the request of the compensation that was first registered with an operation.
func (b *backend) recordedUndo(id protocol.OperationID) (json.RawMessage, error) {
	for _, entry := range b.run.Journal {
		var plan struct {
			Calls []struct {
				OperationID protocol.OperationID `json:"operation_id"`
				Compensate  struct{ Request json.RawMessage }
			}
		}
		if entry.Kind != vocab.RunPlan || json.Unmarshal(entry.Payload, &plan) != nil {
			continue
		}
		for _, call := range plan.Calls {
			if call.OperationID == id {
				return call.Compensate.Request, nil
			}
		}
	}
	return nil, fmt.Errorf("read the compensation of %s: %w", id, protocol.ErrNotFound)
}
