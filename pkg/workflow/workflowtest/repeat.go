package workflowtest

import (
	"fmt"
	"slices"
	"time"

	"github.com/leasehold/leasehold/internal/tool/intentkey"
	"github.com/leasehold/leasehold/pkg/protocol"
	"github.com/leasehold/leasehold/pkg/workflow"
)

// OnceWithin gives a tool the capabilities once_within and intent_key. intentKey may be empty. A repeated call gets a
// [*workflow.RepeatError]. The calls of a compensation run are not checked.
func (e *Env) OnceWithin(tool, intentKey string, window time.Duration) {
	e.tool(tool).intentKey, e.tool(tool).onceWithin = intentKey, window
}

// SetsState gives a tool with [Env.OnceWithin] the capabilities sets_state and resource_key. A call that has the intent of an
// earlier call is then not stopped as a repeat, if a call with another intent has changed the resource in between.
// The test environment does not serialize the calls on one resource.
func (e *Env) SetsState(tool, resourceKey string) { e.tool(tool).stateKey = resourceKey }

// isOverwritten mirrors the SQL function later_call, for a tool with sets_state.
func (e *Env) isOverwritten(holder *operation) bool {
	key := e.tool(holder.Tool).stateKey
	resource, lacking := intentkey.Value(key, holder.body)
	if key == "" || lacking != "" {
		return false
	}
	changes := func(op *operation) bool {
		other, _ := intentkey.Value(key, op.body)
		later := !op.Status.Final() || op.Status == protocol.OperationSucceeded && op.UpdatedAt.After(holder.UpdatedAt)
		return later && op.Tool == holder.Tool && other == resource
	}
	for intent, holders := range e.holders {
		if intent != holder.intent && slices.ContainsFunc(holders, changes) {
			return true
		}
	}
	return false
}

// intentOf returns "" for a tool without once_within.
func (e *Env) intentOf(in workflow.Intent) (string, error) {
	t := e.tool(in.Tool)
	if t.onceWithin == 0 {
		return "", nil
	}
	value, lacking := intentkey.Value(t.intentKey, in.Body)
	if lacking != "" {
		return "", fmt.Errorf("%w: request of step %q: the field %s is missing or empty", protocol.ErrInvalid, in.Step, lacking)
	}
	return in.Tool + " " + value, nil
}

// decideRepeat mirrors the SQL function decide_repeat. It reports whether op has stopped waiting.
func (e *Env) decideRepeat(op *operation) bool {
	if op.Status != protocol.OperationPrepared {
		return true
	}
	switch holder := e.holderOf(op); {
	case holder != nil && (holder.Status != protocol.OperationSucceeded || op.undoes == "" && e.undoing(holder)):
		return false
	case holder != nil && holder.ID != op.follows && !e.isOverwritten(holder):
		op.Status, op.Reason, op.UpdatedAt = protocol.OperationCancelled, "it repeats operation "+string(holder.ID), e.tick()
		op.Repeats, op.Result, op.Comparison = holder.ID, holder.Result, protocol.RequestDifferent
		if op.Digest == holder.Digest {
			op.Comparison = protocol.RequestSame
		}
		op.line.task.wake()
	default:
		e.holders[op.intent] = append(e.holders[op.intent], op)
		e.release(op)
	}
	return true
}

// holderOf returns the operation that keeps op from its intent, or nil.
func (e *Env) holderOf(op *operation) *operation {
	for _, h := range slices.Backward(e.holders[op.intent]) {
		if !h.Status.Final() || h.stands() && e.now.Sub(h.UpdatedAt) < e.tool(op.Tool).onceWithin {
			return h
		}
	}
	return nil
}

// undoing reports whether the compensation of op is under way.
func (e *Env) undoing(op *operation) bool {
	own := op.ownUndo()
	return own.ID != "" && !own.Status.Final() ||
		slices.ContainsFunc(e.compensations, func(c *compensation) bool { return slices.Contains(c.operations, op) })
}
