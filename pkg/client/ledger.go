package client

import (
	"context"
	"errors"
	"iter"
	"net/url"
	"strconv"
	"time"

	"github.com/leasehold/leasehold/pkg/protocol"
	"github.com/leasehold/leasehold/pkg/store"
	"github.com/leasehold/leasehold/pkg/tools"
)

// page is one page of an API list.
type page[T any] struct {
	Items []T    `json:"items"`
	Next  string `json:"next"`
}

// all iterates over every page of a list.
func all[T any](ctx context.Context, c *Client, one call) iter.Seq2[T, error] {
	return func(yield func(T, error) bool) {
		if one.query == nil {
			one.query = url.Values{}
		}
		for {
			got, err := do[page[T]](ctx, c, one)
			if err != nil {
				var none T
				yield(none, err)
				return
			}
			for _, item := range got.Items {
				if !yield(item, nil) {
					return
				}
			}
			if got.Next == "" {
				return
			}
			one.query.Set("cursor", got.Next)
		}
	}
}

// collect reads up to limit entries of a list. Zero means all.
func collect[T any](ctx context.Context, c *Client, one call, limit int) ([]T, error) {
	out := []T{} // not nil, like the store's lists, so that JSON shows []
	for item, err := range all[T](ctx, c, one) {
		if err != nil {
			return nil, err
		}
		out = append(out, item)
		if len(out) == limit {
			break
		}
	}
	return out, nil
}

// Me holds the token's identity and the server's version.
type Me struct {
	Name    string `json:"name"`
	Role    string `json:"role"`
	Version string `json:"version"`
}

// Me returns the identity of the client's token.
func (c *Client) Me(ctx context.Context) (Me, error) { return do[Me](ctx, c, get("me")) }

// ListTasks returns up to p.Limit tasks, newest first.
func (c *Client) ListTasks(ctx context.Context, p store.Page) ([]store.TaskView, error) {
	return c.FindTasks(ctx, store.TaskFilter{}, p)
}

// FindTasks returns up to p.Limit matching tasks, newest first.
func (c *Client) FindTasks(ctx context.Context, f store.TaskFilter, p store.Page) ([]store.TaskView, error) {
	ask := get("tasks")
	ask.query = values("label", f.Labels)
	return collect[store.TaskView](ctx, c, ask, paged(ask.query, p))
}

// GetTask returns a task.
func (c *Client) GetTask(ctx context.Context, id protocol.TaskID) (store.TaskView, error) {
	return do[store.TaskView](ctx, c, get("tasks", string(id)))
}

// TaskEffects returns the effects of a task and its descendants, and whether they stand.
func (c *Client) TaskEffects(ctx context.Context, id protocol.TaskID) (store.TaskEffects, error) {
	return do[store.TaskEffects](ctx, c, get("tasks", string(id), "effects"))
}

// PlanRetry says what [Client.RetryTask] would do, and changes nothing.
func (c *Client) PlanRetry(ctx context.Context, r store.RetryTask) (store.RetryPlan, error) {
	ask := get("tasks", string(r.TaskID), "retry")
	ask.query = values("fresh", strconv.FormatBool(r.Fresh), "repeat_effects", strconv.FormatBool(r.RepeatEffects))
	if r.Steps != nil {
		ask.query.Set("no_steps", strconv.FormatBool(len(*r.Steps) == 0))
		for _, step := range *r.Steps {
			ask.query.Add("step", string(step))
		}
	}
	return do[store.RetryPlan](ctx, c, ask)
}

// RetryTask starts a new run of a finished task and returns its ID. See
// [store.Store.RetryTask].
func (c *Client) RetryTask(ctx context.Context, r store.RetryTask) (protocol.RunID, error) {
	body := struct {
		Reason        string            `json:"reason"`
		Fresh         bool              `json:"fresh"`
		RepeatEffects bool              `json:"repeat_effects"`
		KeepSignals   bool              `json:"keep_signals"`
		Steps         []protocol.StepID `json:"steps,omitzero"`
	}{r.Actor.Reason, r.Fresh, r.RepeatEffects, r.KeepSignals, nil}
	if r.Steps != nil {
		body.Steps = append([]protocol.StepID{}, *r.Steps...)
	}
	got, err := do[struct {
		RunID protocol.RunID `json:"run_id"`
	}](ctx, c, post(body, "tasks", string(r.TaskID), "retry"))
	var p *Problem
	if errors.As(err, &p) && p.Type == problemType+"effects-exist" {
		effects := &store.EffectsExistError{TaskID: r.TaskID}
		for _, f := range p.Errors {
			effects.Effects = append(effects.Effects, protocol.OperationID(f.Message))
		}
		err = effects
	}
	return got.RunID, err
}

// ListRuns returns up to p.Limit matching runs, newest first. Prefer [Client.Runs], unless you filter by task.
func (c *Client) ListRuns(ctx context.Context, f store.RunFilter, p store.Page) ([]store.RunView, error) {
	ask := get("runs")
	ask.query = values("status", string(f.Status), "task_id", string(f.TaskID), "workflow", f.Workflow, "label", f.Labels, "queue", f.Queue, "tenant", f.Tenant)
	if f.Since > 0 {
		ask.query.Set("since", f.Since.String())
	}
	return collect[store.RunView](ctx, c, ask, paged(ask.query, p))
}

// Runs iterates over all matching runs, newest first.
func (c *Client) Runs(ctx context.Context, q store.RunQuery) iter.Seq2[store.RunView, error] {
	ask := get("runs")
	ask.query = values("status", q.Status, "workflow", q.Workflow, "queue", q.Queue, "tenant", q.Tenant, "label", q.Labels)
	if q.Since > 0 {
		ask.query.Set("since", q.Since.String())
	}
	if q.Limit > 0 {
		ask.query.Set("limit", strconv.Itoa(min(q.Limit, 200)))
	}
	return all[store.RunView](ctx, c, ask)
}

// GetRun returns a run.
func (c *Client) GetRun(ctx context.Context, id protocol.RunID) (store.RunView, error) {
	return do[store.RunView](ctx, c, get("runs", id.String()))
}

// LeaseTerms returns a run's lease history.
func (c *Client) LeaseTerms(ctx context.Context, id protocol.RunID) ([]store.LeaseTerm, error) {
	return collect[store.LeaseTerm](ctx, c, get("runs", id.String(), "terms"), 0)
}

// RunJournal returns up to limit journal entries after a revision, without
// payloads.
func (c *Client) RunJournal(ctx context.Context, id protocol.RunID, after protocol.Revision, limit int) ([]store.JournalEntry, error) {
	type entry struct {
		Revision  protocol.Revision `json:"revision"`
		Kind      string            `json:"kind"`
		StepID    protocol.StepID   `json:"step_id"`
		Owner     *protocol.Owner   `json:"owner"`
		Epoch     protocol.Epoch    `json:"epoch"`
		CreatedAt time.Time         `json:"created_at"`
	}
	ask := get("runs", id.String(), "journal")
	ask.query = values("after", strconv.FormatInt(int64(after), 10), "limit", strconv.Itoa(max(1, min(limit, 1000))))
	var out []store.JournalEntry
	for e, err := range all[entry](ctx, c, ask) {
		if err != nil {
			return nil, err
		}
		j := store.JournalEntry{RunID: id, Revision: e.Revision, Kind: e.Kind, StepID: e.StepID, Epoch: e.Epoch, CreatedAt: e.CreatedAt}
		if e.Owner != nil {
			j.Owner = *e.Owner
		}
		out = append(out, j)
		if len(out) == limit {
			break
		}
	}
	return out, nil
}

// RunEvents returns up to limit events of a run's operations.
func (c *Client) RunEvents(ctx context.Context, id protocol.RunID, limit int) ([]store.RunEvent, error) {
	return collect[store.RunEvent](ctx, c, get("runs", id.String(), "events"), limit)
}

// BrowseRuns returns the first page of matching runs. Use [Client.Runs] for all
// pages.
func (c *Client) BrowseRuns(ctx context.Context, q store.RunQuery) (store.RunPage, error) {
	q.Limit = limitOf(q.Limit)
	var out store.RunPage
	for r, err := range c.Runs(ctx, q) {
		if err != nil {
			return out, err
		}
		out.Runs = append(out.Runs, r)
		if len(out.Runs) == q.Limit {
			break
		}
	}
	return out, nil
}

// CancelRun cancels a run and its unsent operations, and starts its undos. Operations already sent may
// still take effect.
func (c *Client) CancelRun(ctx context.Context, id protocol.RunID, by store.Actor) error {
	return c.act(ctx, map[string]any{"reason": by.Reason}, "runs", id.String(), "cancel")
}

// CancelTask cancels a task's active run and returns its ID. See [store.Store.CancelTask].
func (c *Client) CancelTask(ctx context.Context, id protocol.TaskID, by store.Actor) (protocol.RunID, error) {
	return c.cancelTask(ctx, id, by, "cancel")
}

// CancelKeepingEffects cancels a task's active run without its undos. See [store.Store.CancelKeepingEffects].
func (c *Client) CancelKeepingEffects(ctx context.Context, id protocol.TaskID, by store.Actor) (protocol.RunID, error) {
	return c.cancelTask(ctx, id, by, "cancel-keeping-effects")
}

func (c *Client) cancelTask(ctx context.Context, id protocol.TaskID, by store.Actor, route string) (protocol.RunID, error) {
	got, err := do[struct {
		RunID protocol.RunID `json:"run_id"`
	}](ctx, c, post(map[string]string{"reason": by.Reason}, "tasks", string(id), route))
	return got.RunID, err
}

// PlanCancel says what [Client.CancelTask] would do, or with keepEffects what [Client.CancelKeepingEffects] would. It changes nothing.
func (c *Client) PlanCancel(ctx context.Context, id protocol.TaskID, keepEffects bool) (store.CancelPlan, error) {
	ask := get("tasks", string(id), "cancel")
	ask.query = values("keep_effects", strconv.FormatBool(keepEffects))
	return do[store.CancelPlan](ctx, c, ask)
}

// ListBlockedRuns returns the blocked runs, such as those whose code no longer matches their journal.
func (c *Client) ListBlockedRuns(ctx context.Context) ([]store.BlockedRun, error) {
	return collect[store.BlockedRun](ctx, c, get("inbox", "runs"), 0)
}

// ContinueRun lets a blocked run continue past the mismatch seen. See
// [store.Store.ContinueRun].
func (c *Client) ContinueRun(ctx context.Context, id protocol.RunID, seen protocol.Mismatch, by store.Actor) error {
	return c.act(ctx, map[string]any{"reason": by.Reason, "blocked": seen}, "runs", id.String(), "continue")
}

// ContinueRunWithRepeat is [Client.ContinueRun] for a run that would repeat an effect.
func (c *Client) ContinueRunWithRepeat(ctx context.Context, id protocol.RunID, seen protocol.Mismatch, by store.Actor) error {
	body := struct {
		Reason        string            `json:"reason"`
		Blocked       protocol.Mismatch `json:"blocked"`
		RepeatEffects bool              `json:"repeat_effects"`
	}{by.Reason, seen, true}
	return c.act(ctx, body, "runs", id.String(), "continue")
}

// ListOperations returns up to p.Limit matching operations, newest first.
func (c *Client) ListOperations(ctx context.Context, f store.OperationFilter, p store.Page) ([]store.OperationView, error) {
	ask := get("operations")
	ask.query = values("status", string(f.Status), "tool", f.Tool, "assigned_to", f.AssignedTo)
	if f.RunID != (protocol.RunID{}) {
		ask.query.Set("run_id", f.RunID.String())
	}
	for name, is := range map[string]bool{
		"needs_person": f.NeedsPerson, "needs_approval": f.NeedsApproval, "contradicted": f.Contradicted, "settled": f.Settled,
		"unassigned": f.Unassigned, "awake": f.Awake, "undo_failed": f.UndoFailed,
	} {
		if is {
			ask.query.Set(name, "true")
		}
	}
	return collect[store.OperationView](ctx, c, ask, paged(ask.query, p))
}

// Operations iterates over all matching operations, newest runs first.
func (c *Client) Operations(ctx context.Context, q store.OperationQuery) iter.Seq2[store.OperationView, error] {
	ask := get("operations")
	ask.query = values("status", string(q.Status), "tool", q.Tool)
	return all[store.OperationView](ctx, c, ask)
}

// BrowseInbox returns the items that need an operator, oldest first. If asleep is
// set, it includes snoozed items.
func (c *Client) BrowseInbox(ctx context.Context, asleep bool) ([]store.InboxItem, error) {
	ask := get("inbox")
	ask.query = values("snoozed", strconv.FormatBool(asleep))
	return collect[store.InboxItem](ctx, c, ask, 0)
}

// GetOperation returns an operation.
func (c *Client) GetOperation(ctx context.Context, id protocol.OperationID) (store.OperationView, error) {
	return do[store.OperationView](ctx, c, get("operations", string(id)))
}

// OperationEvents returns an operation's transitions and evidence.
func (c *Client) OperationEvents(ctx context.Context, id protocol.OperationID) ([]store.OperationEvent, error) {
	return collect[store.OperationEvent](ctx, c, get("operations", string(id), "events"), 0)
}

// Choices returns the decisions that apply to an operation, and whether each is
// allowed.
func (c *Client) Choices(ctx context.Context, id protocol.OperationID) ([]tools.Choice, error) {
	type choice struct {
		tools.Choice
		NotBeforeSeconds float64 `json:"not_before_seconds"`
	}
	found, err := collect[choice](ctx, c, get("operations", string(id), "choices"), 0)
	out := make([]tools.Choice, 0, len(found))
	for _, one := range found {
		one.NotBefore = seconds(one.NotBeforeSeconds)
		out = append(out, one.Choice)
	}
	return out, err
}

// values builds a query from name and value pairs, omitting empty values.
func values(pairs ...string) url.Values {
	v := url.Values{}
	for i := 0; i < len(pairs); i += 2 {
		if pairs[i+1] != "" {
			v.Set(pairs[i], pairs[i+1])
		}
	}
	return v
}

// paged adds the pagination parameters to v and returns the row limit.
func paged(v url.Values, p store.Page) int {
	limit := limitOf(p.Limit)
	v.Set("limit", strconv.Itoa(min(limit, 1000)))
	if !p.After.IsZero() {
		v.Set("cursor", store.FormatCursor(p.After))
	}
	if !p.Before.IsZero() {
		v.Set("before", p.Before.UTC().Format(time.RFC3339Nano))
	}
	return limit
}

// limitOf applies the store's default limit.
func limitOf(limit int) int {
	if limit <= 0 {
		return 50
	}
	return limit
}
