package workflow

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"regexp"

	"github.com/leasehold/leasehold/internal/tool/intentkey"
	"github.com/leasehold/leasehold/internal/vocab"
	"github.com/leasehold/leasehold/pkg/internal/stepctx"
	"github.com/leasehold/leasehold/pkg/protocol"
)

// OperationID identifies an operation in the ledger.
type OperationID = protocol.OperationID

// RepeatError reports that a call was not sent, because its tool has once_within and an earlier
// operation with the same intent has succeeded. Unlike a [*CallError], it means that the effect exists.
type RepeatError struct {
	Step StepID
	Tool string
	// OperationID is the stopped operation.
	OperationID OperationID
	// Earlier is the operation that has the effect, and Result its response.
	Earlier OperationID
	Result  json.RawMessage
	// Purged reports that the response is gone. Result is then nil.
	Purged bool
	// Request says whether the earlier operation had the same request.
	Request protocol.Comparison
	// ChangedBy is a later call that has changed the tool's resource, or may. It is empty if there is none.
	ChangedBy OperationID
}

var purgedResult = regexp.MustCompile(`^\{\s*"\$purged":\s*true\s*\}$`)

func (r *Run) newRepeatError(op operation, response json.RawMessage) *RepeatError {
	e := &RepeatError{
		Step: op.Step, Tool: op.Tool, OperationID: op.ID, Earlier: op.Repeats, Result: response, Purged: purgedResult.Match(response),
		Request: cmp.Or(op.Comparison, protocol.RequestUnknown), ChangedBy: op.ChangedBy,
	}
	if e.Purged {
		e.Result = nil
	}
	return e
}

func (e *RepeatError) Error() string {
	text := fmt.Sprintf("step %q: tool %q: operation %s was not sent: it repeats operation %s, which has succeeded", e.Step, e.Tool, e.OperationID, e.Earlier)
	if e.Request == protocol.RequestDifferent {
		text += " with another request"
	}
	if e.ChangedBy != "" {
		text += fmt.Sprintf(", and was followed by %s on the same resource", e.ChangedBy)
	}
	return text
}

// Reuse takes the outcome of a call, and replaces a [*RepeatError] with the earlier operation's result. It does so only
// if both requests are the same, [RepeatError.ChangedBy] is empty, and the result is not purged and fits T. Otherwise
// the error remains.
func Reuse[T any](result T, err error) (T, error) {
	repeat, ok := errors.AsType[*RepeatError](err)
	if !ok || repeat.Request != protocol.RequestSame || repeat.ChangedBy != "" {
		return result, err
	}
	if repeat.Purged {
		return result, fmt.Errorf("%w; its result is purged", err)
	}
	var earlier T
	if unfit := cmp.Or(protocol.CheckResultSize(repeat.Result), decode(repeat.Result, &earlier)); unfit != nil {
		return result, fmt.Errorf("%w; its result cannot be read: %s", err, unfit.Error())
	}
	return earlier, nil
}

// Unwrap returns [ErrMayTakeEffect].
func (e *RepeatError) Unwrap() error { return ErrMayTakeEffect }

// CallInfo describes the operation that has answered a call.
type CallInfo struct {
	OperationID OperationID
	// AmendedRequest is the request that an operator put in the place of the code's, or nil.
	AmendedRequest json.RawMessage
	// ToolError is the text of a tool error that left the outcome unknown, if an operator then decided the outcome. It
	// is empty for a tool with a data policy.
	ToolError string
}

// CallInfo describes the call with this step id, once the workflow has received its result, [*CallError] or
// [*RepeatError]. For any other step it returns the zero value.
func (r *Run) CallInfo(id StepID) CallInfo { return r.answered[id] }

// holdIfDoubled holds a call for approval if it has the same tool and intent_key value as a future that was started
// just before it (see Run.together). The database does this for the calls of one CallAll. Futures are registered one by
// one, so the database would miss the duplicate if the first call had already ended.
func (r *Run) holdIfDoubled(ctx context.Context, in *Intent) {
	key, _ := protocol.LookupTool(r.state.IntentKeys, in.Tool)
	if key == "" {
		return
	}
	value, _ := intentkey.Value(key, in.Body) // the worker refuses a request that lacks a field
	named := stepctx.NamedIntent{Tool: in.Tool, Value: value}
	if earlier := stepctx.Together(ctx); earlier != nil {
		r.together = earlier
	}
	if _, doubled := r.together[named]; doubled && in.Hold == "" {
		in.Hold = vocab.HoldIntent
	} else if r.starting {
		put(&r.together, named, struct{}{})
	}
}
