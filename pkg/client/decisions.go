package client

import (
	"context"
	"encoding/json"
	"errors"
	"net/http"
	"time"

	"github.com/leasehold/leasehold/pkg/protocol"
	"github.com/leasehold/leasehold/pkg/store"
)

// act sends an action and discards the response body.
func (c *Client) act(ctx context.Context, body any, path ...string) error {
	_, err := do[struct{}](ctx, c, post(body, path...))
	return err
}

// DecideOperation records an operator's decision on an unknown operation and
// returns the revision after the expected one. See [store.Store.DecideOperation].
func (c *Client) DecideOperation(ctx context.Context, d store.Decision) (protocol.Revision, error) {
	body := map[string]any{
		"reason": d.Actor.Reason, "revision": d.Revision, "happened": d.Status == protocol.OperationSucceeded, "remote_id": d.RemoteID,
	}
	if d.Result != nil {
		body["result"] = d.Result
	}
	return d.Revision + 1, c.act(ctx, body, "operations", string(d.OperationID), "resolve")
}

// AuthorizeResend allows one resend of an unknown operation at revision seen.
// acceptDuplicate is required if the resend could cause a second effect.
func (c *Client) AuthorizeResend(
	ctx context.Context, id protocol.OperationID, seen protocol.Revision, acceptDuplicate bool, by store.Actor,
) error {
	return c.act(ctx, map[string]any{"reason": by.Reason, "revision": seen, "accept_duplicate": acceptDuplicate}, "operations", string(id), "resend")
}

// StopOperation stops a resumable call, and keeps its work. See [store.Store.StopOperation].
func (c *Client) StopOperation(ctx context.Context, id protocol.OperationID, by store.Actor) error {
	return c.act(ctx, map[string]any{"reason": by.Reason}, "operations", string(id), "stop")
}

// SettleOperation marks an effect as undone, or gives up its undo. See [store.Store.SettleOperation].
func (c *Client) SettleOperation(ctx context.Context, s store.Settlement) error {
	return c.act(ctx, map[string]any{
		"reason": s.Actor.Reason, "revision": s.Revision, "compensated_by": s.CompensatedBy, "external": s.External, "give_up": s.GiveUp,
	}, "operations", string(s.OperationID), "settle")
}

// ApproveOperation allows an operation that awaits approval to be sent.
func (c *Client) ApproveOperation(ctx context.Context, a store.Approval) error {
	return c.act(ctx, map[string]any{
		"reason": a.Actor.Reason, "request_digest": a.Digest, "valid_for": a.ValidFor.String(),
	}, "operations", string(a.OperationID), "approve")
}

// DenyOperation cancels an operation that awaits approval.
func (c *Client) DenyOperation(ctx context.Context, a store.Approval) error {
	return c.act(ctx, map[string]any{"reason": a.Actor.Reason, "request_digest": a.Digest}, "operations", string(a.OperationID), "deny")
}

// AmendOperation replaces the request of an unsent operation, and returns the new operation's id.
func (c *Client) AmendOperation(ctx context.Context, a store.Amendment) (protocol.OperationID, error) {
	if !json.Valid(a.Request) {
		return "", &protocol.FieldError{Field: "request", Err: errors.New("must be JSON")}
	}
	body := struct {
		Reason  string          `json:"reason"`
		Digest  string          `json:"request_digest"`
		Request json.RawMessage `json:"request"`
	}{a.Actor.Reason, a.Digest, a.Request}
	got, err := do[struct {
		OperationID protocol.OperationID `json:"operation_id"`
	}](ctx, c, post(body, "operations", string(a.OperationID), "amend"))
	return got.OperationID, err
}

// AllowRepeat allows one more call that has the same intent as a succeeded operation, and that once_within would
// otherwise stop. id is the succeeded operation, or a call that was stopped as its repeat.
func (c *Client) AllowRepeat(ctx context.Context, id protocol.OperationID, by store.Actor) error {
	return c.act(ctx, map[string]any{"reason": by.Reason}, "operations", string(id), "allow-repeat")
}

// AcknowledgeContradiction marks an operation's contradictions as reviewed and
// returns their number.
func (c *Client) AcknowledgeContradiction(ctx context.Context, id protocol.OperationID, by store.Actor) (int, error) {
	got, err := do[struct {
		Contradictions int `json:"contradictions"`
	}](ctx, c, post(map[string]any{"reason": by.Reason}, "operations", string(id), "acknowledge"))
	return got.Contradictions, err
}

// QueryDoubts schedules immediate queries for the given unknown operations. If ids is empty, it selects all unknown
// operations of tool, or of every tool if tool is empty too.
func (c *Client) QueryDoubts(ctx context.Context, ids []protocol.OperationID, tool string, by store.Actor) (store.Queried, error) {
	if len(ids) == 0 {
		return do[store.Queried](ctx, c, post(map[string]any{"reason": by.Reason, "tool": tool}, "doubts", "query"))
	}
	var sum store.Queried
	for _, id := range ids {
		got, err := do[store.Queried](ctx, c, post(map[string]any{"reason": by.Reason}, "operations", string(id), "query"))
		if err != nil {
			return sum, err
		}
		sum.Brought += got.Brought
		sum.InHand += got.InHand
		sum.NotInDoubt += got.NotInDoubt
		sum.CannotBeAsked += got.CannotBeAsked
	}
	return sum, nil
}

// AssignOperation sets or clears an operation's assignee.
func (c *Client) AssignOperation(ctx context.Context, a store.Assignment) error {
	return c.act(ctx, map[string]any{"reason": a.Actor.Reason, "revision": a.Revision, "from": a.From, "to": a.To}, "operations", string(a.OperationID), "assign")
}

// SnoozeOperation hides an operation from the inbox and returns when the snooze
// ends.
func (c *Client) SnoozeOperation(ctx context.Context, z store.Snooze) (time.Time, error) {
	body := map[string]any{"reason": z.Actor.Reason, "revision": z.Revision}
	if z.Until.IsZero() {
		body["for"] = z.For.String()
	} else {
		body["until"] = z.Until
	}
	return c.until(ctx, body, "operations", string(z.OperationID), "snooze")
}

func (c *Client) until(ctx context.Context, body any, path ...string) (time.Time, error) {
	got, err := do[struct {
		Until time.Time `json:"until"`
	}](ctx, c, post(body, path...))
	return got.Until, err
}

// ListQueues returns the queues and their state.
func (c *Client) ListQueues(ctx context.Context) ([]store.QueueView, error) {
	type queue struct {
		store.QueueView
		OldestReadySeconds float64 `json:"oldest_ready_seconds"`
	}
	found, err := collect[queue](ctx, c, get("queues"), 0)
	out := make([]store.QueueView, 0, len(found))
	for _, q := range found {
		q.OldestReady = seconds(q.OldestReadySeconds)
		out = append(out, q.QueueView)
	}
	return out, err
}

// PauseQueue stops workers from taking runs from a queue and returns when the
// pause began.
func (c *Client) PauseQueue(ctx context.Context, queue string, by store.Actor) (time.Time, error) {
	got, err := do[struct {
		Since time.Time `json:"since"`
	}](ctx, c, post(map[string]any{"reason": by.Reason}, "queues", queue, "pause"))
	return got.Since, err
}

// ResumeQueue resumes a paused queue.
func (c *Client) ResumeQueue(ctx context.Context, queue string, by store.Actor) error {
	return c.act(ctx, map[string]any{"reason": by.Reason}, "queues", queue, "resume")
}

// HoldTool pauses a tool and returns when the pause ends.
func (c *Client) HoldTool(ctx context.Context, h store.ToolHold) (time.Time, error) {
	return c.until(ctx, map[string]any{"reason": h.Actor.Reason, "for": h.For.String()}, "tools", h.Tool, "pause")
}

// ReleaseTool resumes a paused tool.
func (c *Client) ReleaseTool(ctx context.Context, tool string, by store.Actor) error {
	return c.act(ctx, map[string]any{"reason": by.Reason}, "tools", tool, "resume")
}

// Tool is a configured tool, or one that is paused.
type Tool struct {
	Name        string     `json:"name"`
	Kind        string     `json:"kind"`
	Slots       int        `json:"slots"`
	Configured  bool       `json:"configured"`
	InDoubt     string     `json:"in_doubt"`
	PausedUntil *time.Time `json:"paused_until"`
	PauseReason string     `json:"pause_reason"`
}

// ListTools lists the server's tools.
func (c *Client) ListTools(ctx context.Context) ([]Tool, error) {
	return collect[Tool](ctx, c, get("tools"), 0)
}

// BrowseOverview returns the summary of runs and operations, without per-tool
// ages.
func (c *Client) BrowseOverview(ctx context.Context) (store.Overview, error) {
	got, err := do[struct {
		store.Overview
		OldestQueuedSeconds   float64 `json:"oldest_queued_seconds"`
		OldestPreparedSeconds float64 `json:"oldest_prepared_seconds"`
		OldestUnknownSeconds  float64 `json:"oldest_unknown_seconds"`
	}](ctx, c, get("overview"))
	o := got.Overview
	o.OldestQueued, o.OldestPrepared, o.OldestUnknown = seconds(got.OldestQueuedSeconds), seconds(got.OldestPreparedSeconds), seconds(got.OldestUnknownSeconds)
	return o, err
}

func seconds(n float64) time.Duration { return time.Duration(n * float64(time.Second)) }

// fleet returns the workers that hold leases and the connected sessions.
func (c *Client) fleet(ctx context.Context) (workers []store.WorkerLoad, sessions []store.Session, err error) {
	type worker struct {
		store.WorkerLoad
		NextExpirySeconds float64 `json:"next_expiry_seconds"`
	}
	got, err := do[struct {
		Workers   []worker        `json:"workers"`
		Processes []store.Session `json:"processes"`
	}](ctx, c, get("fleet"))
	workers = []store.WorkerLoad{}
	for _, w := range got.Workers {
		w.NextExpiry = seconds(w.NextExpirySeconds)
		workers = append(workers, w.WorkerLoad)
	}
	return workers, got.Processes, err
}

// WorkerLoads returns the load of each worker that holds leases.
func (c *Client) WorkerLoads(ctx context.Context) ([]store.WorkerLoad, error) {
	workers, _, err := c.fleet(ctx)
	return workers, err
}

// FleetSessions returns the database sessions of Leasehold's processes.
func (c *Client) FleetSessions(ctx context.Context) ([]store.Session, error) {
	_, sessions, err := c.fleet(ctx)
	return sessions, err
}

// Contract returns the state of the database contract, including the gate.
func (c *Client) Contract(ctx context.Context) (store.Contract, error) {
	return do[store.Contract](ctx, c, get("gate"))
}

// SetGate sets the state of the gate. It requires the admin role.
func (c *Client) SetGate(ctx context.Context, state string, by store.Actor) error {
	_, err := do[struct{}](ctx, c, call{
		method: http.MethodPut, path: []string{"gate"}, body: map[string]any{"reason": by.Reason, "state": state},
	})
	return err
}

// ListAudit returns up to limit of the newest audit log entries, without details.
// Zero means all.
func (c *Client) ListAudit(ctx context.Context, q store.AuditQuery, limit int) ([]store.AuditEntry, error) {
	ask := get("audit")
	ask.query = values("actor", q.Actor, "action", q.Action, "task_id", string(q.TaskID), "operation_id", string(q.OperationID))
	if q.RunID != (protocol.RunID{}) {
		ask.query.Set("run_id", q.RunID.String())
	}
	return collect[store.AuditEntry](ctx, c, ask, limit)
}
