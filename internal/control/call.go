package control

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"
	"unicode/utf8"

	"github.com/google/uuid"

	"github.com/leasehold/leasehold/internal/config"
	"github.com/leasehold/leasehold/internal/control/causes"
	"github.com/leasehold/leasehold/internal/db/dbquery"
	"github.com/leasehold/leasehold/internal/tool/intentkey"
	"github.com/leasehold/leasehold/pkg/protocol"
	"github.com/leasehold/leasehold/pkg/store"
)

const (
	// callPrefix begins the task id of each MCP call. migrations/functions/mcp/call.sql describes the rest of the id.
	callPrefix = "mcp-call/"
	// callStep is the id of the only step in a call's task, which runs the built-in workflow "plan".
	callStep = "call"
	// callLifetime is the deadline of a call's task, which cancels the call if it is still unsent.
	callLifetime = 24 * time.Hour
)

// The statuses of a [Call]. The first three are open.
const (
	CallPending          = "pending"
	CallAwaitingApproval = "awaiting_approval"
	CallUnknown          = "unknown"
	CallSucceeded        = "succeeded"
	CallFailed           = "failed"
	CallDenied           = "denied"
	CallCancelled        = "cancelled"
	CallExpired          = "expired"
	// CallUndone means that a compensation or an operator has undone its effect.
	CallUndone = "undone"
	// CallConflict means that the request was not sent, because a call with other arguments has its intent.
	CallConflict = "conflict"
)

// Call is a call that an outside agent has made, through the MCP endpoint, to a tool that is configured with `expose: true`.
type Call struct {
	dbquery.CallView

	// Replayed reports that an earlier request has made the call.
	Replayed bool
	// Result is masked. AmendedRequest is masked too, and nil unless an operator has changed the arguments.
	Result, AmendedRequest json.RawMessage
	// ToolError is the error text with which the tool left the outcome unknown.
	ToolError string
}

// IsOpen reports whether the call may still have its effect, or may have had it.
func (c Call) IsOpen() bool { return isOpenCall(c.Status) }

func isOpenCall(status string) bool {
	return status == CallPending || status == CallAwaitingApproval || status == CallUnknown
}

// CallRequest asks for a call of an exposed tool.
type CallRequest struct {
	// Tenant is optional if the caller has one tenant, or may use the default.
	Tenant, Tool string
	Arguments    json.RawMessage
	// RepeatAfter is the receipt of the call to repeat, or "".
	RepeatAfter string
	// TraceParent is the caller's W3C traceparent, or "".
	TraceParent string
}

// mayCall reports whether the caller may call the tool if it is exposed. Exposing a tool gives that right to a token
// without a list of tools.
func (c caller) mayCall(tool string) bool {
	return c.Workflows.Allows(planWorkflow) && (!c.ListsTools() || protocol.MatchesTool(c.Tools.List(), tool))
}

// ExposedTools returns the exposed tools that the caller may use.
func (s *Service) ExposedTools(ctx context.Context) []Tool {
	return slices.DeleteFunc(slices.Clone(s.Tools()), func(t Tool) bool { return !t.Exposed || !callerOf(ctx).mayCall(t.Name) })
}

func (s *Service) exposedTool(ctx context.Context, name string) (Tool, bool) {
	exposed := s.ExposedTools(ctx)
	if i := slices.IndexFunc(exposed, func(t Tool) bool { return t.Name == name }); i >= 0 {
		return exposed[i], true
	}
	return Tool{}, false
}

// StartCall returns the call that has the request's intent, and creates one if there is none. For a read-only tool it
// always creates a call. It does not wait for the outcome. After an error it is safe to make the same request again.
func (s *Service) StartCall(ctx context.Context, r CallRequest, by store.Actor) (Call, error) {
	tool, ok := s.exposedTool(ctx, r.Tool)
	if !ok {
		return Call{}, fmt.Errorf("tool %q: %w", r.Tool, protocol.ErrNotFound)
	}
	tenant, err := callerOf(ctx).admitTenant(r.Tenant)
	if err != nil {
		return Call{}, err
	}
	ctx = unlimited(ctx)
	if err := s.requireCallRules(ctx, tool, r.Arguments); err != nil {
		return Call{}, err
	}
	q, err := s.newCallQuery(ctx, tool, tenant, r)
	if err != nil {
		return Call{}, err
	}
	// The loop repeats only if another caller has created the task first.
	for {
		found := dbquery.FoundCall{NextTask: protocol.TaskID(callPrefix + uuid.NewString())}
		if !tool.Capabilities.ReadOnly {
			if found, err = dbquery.FindCall(ctx, s.store.Pool(), q); err != nil {
				return Call{}, err
			}
		}
		switch earlier := found.Existing; {
		case earlier != nil && earlier.Conflict:
			return Call{CallView: dbquery.CallView{
				ID: earlier.ID, Tool: tool.Name, Status: CallConflict, TimesDone: earlier.TimesDone, Request: earlier.Request,
				Reason: describeConflict(earlier.Request) + " has the status " + earlier.Status,
			}}, nil
		case earlier != nil:
			return Call{CallView: *earlier, Replayed: true}, nil
		case found.NextTask == "":
			return Call{}, invalidField("repeat_after", "is not the receipt of a succeeded call with this intent")
		}
		task := newCallTask(tool, q, found)
		task.TraceParent = r.TraceParent
		created, err := s.store.CreateTasks(ctx, by, []store.NewTask{task})
		if err != nil {
			return Call{}, err
		}
		s.logTask(ctx, created[0], by)
		switch {
		case created[0].Err == nil && !created[0].Existed:
			return Call{CallView: dbquery.CallView{ID: string(task.TaskID), Tenant: tenant, Tool: tool.Name, Status: CallPending}}, nil
		case created[0].Err != nil && !errors.Is(created[0].Err, protocol.ErrTaskConflict):
			return Call{}, created[0].Err
		}
	}
}

func describeConflict(c protocol.Comparison) string {
	if c == protocol.RequestUnknown {
		return "a call with the same intent and arguments that cannot be compared"
	}
	return "a call with the same intent and other arguments"
}

// newCallQuery checks a request and encrypts it.
func (s *Service) newCallQuery(ctx context.Context, tool Tool, tenant string, r CallRequest) (q dbquery.CallQuery, err error) {
	q = dbquery.CallQuery{Tenant: tenant, Tool: tool.Name, Receipt: r.RepeatAfter}
	if q.Request, err = protocol.Canonical(r.Arguments); err != nil {
		return q, invalidField("arguments", err.Error())
	}
	if err := checkCall(tool, q); err != nil {
		return q, err
	}
	if tool.Encrypts {
		if q.Request, err = s.sealCall(ctx, q); err != nil {
			return q, err
		}
	}
	if q.Request, q.Digest, err = protocol.DigestRequest(q.Request); err == nil {
		q.Capabilities, err = json.Marshal(tool.Capabilities)
	}
	return q, err
}

// sealCall encrypts a request. The encryption is bound to the tool's name instead of the call's id, so equal arguments get equal
// digests in all calls of a tool. StartCall relies on those digests to recognize a client's retry.
func (s *Service) sealCall(ctx context.Context, q dbquery.CallQuery) (json.RawMessage, error) {
	cfg, err := s.options.Config()
	if err != nil {
		return nil, err
	}
	sealer, err := cfg.Sealer(ctx)
	if sealer == nil {
		return nil, cmp.Or(err, errors.New("data.seal_keyset and data.digest_keyset must be set"))
	}
	sealed, _, err := sealer.Seal(q.Tool, callPrefix+q.Tool, q.Tenant, q.Request, nil, false)
	return sealed, err
}

func checkCall(tool Tool, q dbquery.CallQuery) error {
	switch {
	case protocol.ValidateTenant(q.Tenant) != nil:
		return invalidField("tenant", "must have 1 to 63 characters from A-Z, a-z, 0-9 and ._:-")
	case q.Receipt != "" && (tool.Repeat == "" || tool.Repeat == config.RepeatNever):
		return invalidField("repeat_after", "this tool cannot be repeated")
	case !isStorable(q.Receipt):
		return invalidField("repeat_after", "is not a receipt")
	case protocol.HoldsSealed(q.Request):
		return invalidField("arguments", `"$sealed" is reserved`)
	}
	for _, pointer := range append(intentkey.Fields(tool.Capabilities.IntentKey), tool.Capabilities.ResourceKey) {
		if value, err := protocol.Lookup(q.Request, pointer); err != nil || string(value) == "null" || string(value) == `""` {
			return invalidField(pointer, "is required, and cannot be empty")
		}
	}
	return nil
}

// isStorable reports whether the database accepts a caller's text as a parameter.
func isStorable(text string) bool { return utf8.ValidString(text) && !strings.ContainsRune(text, 0) }

func newCallTask(tool Tool, q dbquery.CallQuery, found dbquery.FoundCall) store.NewTask {
	type step struct {
		ID       string               `json:"id"`
		Tool     string               `json:"tool"`
		Request  json.RawMessage      `json:"request"`
		OnRepeat string               `json:"on_repeat"`
		Follows  protocol.OperationID `json:"follows,omitempty"`
		Approval bool                 `json:"approval,omitempty"`
	}
	// The step refers to the arguments instead of containing them. Otherwise the plan would take an argument named $ref for a reference.
	input, _ := json.Marshal(struct { // its members are JSON
		Arguments json.RawMessage `json:"arguments"`
		Digest    string          `json:"digest"`
		Steps     []step          `json:"steps"`
	}{q.Request, q.Digest, []step{{
		ID: callStep, Tool: tool.Name, Request: json.RawMessage(`{"$ref":"input#/arguments"}`), OnRepeat: "reuse",
		Follows: found.Follows, Approval: found.Approval || q.Receipt != "" && tool.Repeat == config.RepeatApprove,
	}}})
	return store.NewTask{
		TaskID: found.NextTask, Tenant: q.Tenant, Workflow: planWorkflow, Input: input,
		Deadline: time.Now().Add(callLifetime), Labels: protocol.Labels{"mcp_tool": tool.Name},
	}
}

// readCall reports a call outside the caller's scope like one that does not exist.
func (s *Service) readCall(ctx context.Context, tenant, id string) (dbquery.CallView, error) {
	return s.readPolledCall(ctx, tenant, id, watchState{})
}

// readPolledCall is like readCall, but skips the query if the watcher's poll has already returned the call.
func (s *Service) readPolledCall(ctx context.Context, tenant, id string, polled watchState) (dbquery.CallView, error) {
	absent := invalidField("call", "there is no such call, or it has been purged")
	tenant, err := callerOf(ctx).admitTenant(tenant)
	if err != nil || !isStorable(id) {
		return dbquery.CallView{}, cmp.Or(err, absent)
	}
	var v dbquery.CallView
	if polled.Call != "" {
		err = json.Unmarshal([]byte(polled.Call), &v)
	} else {
		v, err = dbquery.ReadCall(unlimited(ctx), s.store.Pool(), id)
	}
	if err := ignoreAbsent(err); err != nil {
		return dbquery.CallView{}, err
	}
	// A call stays visible if its tool is no longer exposed, because it may still be sent.
	if _, exposed := s.exposedTool(ctx, v.Tool); v.Tenant != tenant || !callerOf(ctx).mayCall(v.Tool) || v.RunID.IsZero() && !exposed {
		return dbquery.CallView{}, absent
	}
	return v, nil
}

// AwaitCall returns a call when it is no longer open, or at the time until.
func (s *Service) AwaitCall(ctx context.Context, tenant, id string, until time.Time) (Call, error) {
	var end watchState
	v, err := s.readCall(ctx, tenant, id)
	if err == nil && isOpenCall(v.Status) && time.Now().Before(until) {
		v, end, err = s.awaitCallEnd(ctx, tenant, id, until)
	}
	if err != nil {
		return Call{}, err
	}
	c := Call{CallView: v, Replayed: v.Stopped}
	if end.Result != "" {
		c.Result = polledResult(end)
		return c, nil
	}
	if err := s.addDocuments(unlimited(ctx), &c); err != nil {
		return c, err
	}
	c.ToolError, err = s.toolError(unlimited(ctx), v)
	return c, err
}

// awaitCallEnd waits until the call is no longer open, or until the given time, and returns the call. If the watcher's
// poll found that the call had ended, the returned watchState is that poll's. Otherwise it is zero.
func (s *Service) awaitCallEnd(ctx context.Context, tenant, id string, until time.Time) (dbquery.CallView, watchState, error) {
	waiting, stop := context.WithDeadline(ctx, until)
	defer stop()
	for u := range s.watcher.follow(waiting, subject{watchCall, id}, time.Time{}) {
		if isOpenCall(u.Status) {
			continue
		}
		if v, err := s.readPolledCall(ctx, tenant, id, u.watchState); err != nil || !isOpenCall(v.Status) {
			return v, u.watchState, err
		}
	}
	if ctx.Err() != nil {
		return dbquery.CallView{}, watchState{}, context.Cause(ctx)
	}
	v, err := s.readCall(ctx, tenant, id)
	return v, watchState{}, err
}

// addDocuments fills in the masked result and amended request of a call that has ended, or the reason why it has no result.
func (s *Service) addDocuments(ctx context.Context, c *Call) error {
	switch {
	case c.IsOpen(): // the operation may have ended since, and its result would contradict the status
	case c.Status == CallConflict:
		c.Reason = "another task has made " + describeConflict(c.Request)
	case c.OperationID != "":
		op, err := s.GetOperation(ctx, c.OperationID)
		if errors.Is(err, protocol.ErrNotFound) {
			op.Result, err = dbquery.ReadListedResult(ctx, s.store.Pool(), c.OperationID)
			if op.Result == nil {
				op.Result, c.Reason = json.RawMessage(`{"$purged":true}`), "the call's result has been purged"
			}
		}
		if err != nil {
			return err
		}
		c.Result = op.Result
		if op.EffectVersion > 1 {
			c.AmendedRequest = op.Request
		}
	case c.Status == CallFailed: // a worker refused to create the call's operation, so the run has the error
		run, err := s.GetRun(ctx, c.RunID)
		c.Reason = causes.ErrorText(run.Failure)
		return err
	}
	return nil
}

// toolError returns the last error text of an unknown or failed call. It returns "" if the call refers to another
// task's operation with the same intent, because that operation's error may quote the other task's hidden values.
func (s *Service) toolError(ctx context.Context, v dbquery.CallView) (string, error) {
	if v.Status != CallUnknown && v.Status != CallFailed || v.OperationID == "" || v.RunID.IsZero() || v.Stopped {
		return "", nil
	}
	events, err := s.OperationEvents(ctx, v.OperationID)
	for _, e := range slices.Backward(events) {
		if text := causes.ToolError(e.Evidence); e.Trusted && text != "" {
			return text, nil
		}
	}
	return "", ignoreAbsent(err)
}

// CancelCall cancels the task of a call that has not been sent, and reports whether it cancelled the task. A dispatcher may still
// send the call at the same moment, so read the call afterwards. The task of a sent call is left running, because only the
// operation of a live run can be resent.
func (s *Service) CancelCall(ctx context.Context, tenant, id string, by store.Actor) (bool, error) {
	v, err := s.readCall(ctx, tenant, id)
	if err != nil || !v.Unsent {
		return false, err
	}
	if _, err = s.CancelTask(unlimited(ctx), protocol.TaskID(id), by); errors.Is(err, protocol.ErrTerminal) {
		return false, nil
	}
	return err == nil, err
}
