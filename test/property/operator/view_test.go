//go:build suite

package operator_test

import (
	"encoding/json"
	"fmt"
	"net/url"
	"slices"
	"strings"
	"time"

	"github.com/leasehold/leasehold/test/property/operator/internal/script"
)

// run and operation are what the API shows. The operator acts on them, and the judge ignores them.
type run struct {
	ID            string `json:"run_id"`
	Task          string `json:"task_id"`
	Job           string `json:"tenant_id"`
	Status, Error string
	Cause         struct{ Kind, Summary, Advice string }
	Result        json.RawMessage
}

func (r run) live() bool    { return r.Status == "pending" || r.Status == "running" }
func (r run) failed() bool  { return r.Status == "failed" || r.Status == "cancelled" }
func (r run) isChild() bool { return strings.HasPrefix(r.Task, "child/") }
func (r run) isUndo() bool  { return strings.HasPrefix(r.Task, "compensate/") }
func (r run) isRoot() bool  { return !r.isChild() && !r.isUndo() }

// crashed reports whether the run waits for "run continue" after a crash.
func (r run) crashed() bool {
	return r.Cause.Kind == "blocked" && strings.Contains(r.Cause.Advice, "Find the crash")
}

// awaitsService reports whether the run is past its attempts, and needs only the end of an outage.
func (r run) awaitsService() bool {
	return strings.Contains(r.Cause.Advice, "It is still retried") &&
		(strings.Contains(r.Cause.Summary, script.ErrUnavailable.Error()) || strings.Contains(r.Cause.Summary, "a worker died"))
}

// needsCancelling reports whether the run's cause advises that.
func (r run) needsCancelling() bool {
	return r.Cause.Kind == "blocked" && !r.crashed() && !r.awaitsService() || strings.Contains(r.Cause.Summary, "was undone in the lost period")
}

type operation struct {
	ID                            string `json:"operation_id"`
	Run                           string `json:"run_id"`
	Task                          string `json:"task_id"`
	RemoteID                      string `json:"remote_id"`
	Digest                        string `json:"request_digest"`
	SettledAt                     string `json:"settled_at"`
	ApprovedUntil                 string `json:"approved_until"`
	Tool, Status, Hold, Attention string
	Holds                         []string
	Revision                      int
	Request                       script.Request
	UpdatedAt                     time.Time `json:"updated_at"`
	// undoFailed is set if the inbox lists it for that reason.
	undoFailed bool
}

type inboxEntry struct {
	ID      string `json:"operation_id"`
	Waiting string
}

func (o operation) hasFailedUndo() bool { return o.undoFailed }

func (o operation) open() bool {
	return o.Status == "prepared" || o.Status == "dispatching" || o.Status == "unknown"
}

func (o operation) unknown() bool { return o.Status == "unknown" && o.SettledAt == "" }

func (o operation) needsApproval() bool {
	return o.Status == "prepared" && o.Hold != "" && o.Hold != "repeat" && o.Hold != "lookup"
}

func (o operation) needsReview() bool {
	return o.unknown() && o.Attention != ""
}

func (o operation) heldForLoss() bool {
	return o.open() && o.SettledAt == "" && (o.Hold == "failover" || slices.Contains(o.Holds, "failover"))
}

// needsAnswer reports whether o has had its approval, so that another would not end its hold.
func (o operation) needsAnswer() bool {
	return o.heldForLoss() && o.ApprovedUntil != "" && !slices.Contains(o.Holds, "approval")
}

func list[T any](s *site, route string) (items []T) {
	for cursor := ""; ; {
		page := fromJSON[struct {
			Items []T
			Next  string
		}](s.get(route + "?limit=1000&cursor=" + url.QueryEscape(cursor)))
		items, cursor = append(items, page.Items...), page.Next
		if cursor == "" {
			return items
		}
	}
}

func (t *trial) refresh() {
	t.rest()
	t.read()
}

// read reads every job's runs and operations.
func (t *trial) read() {
	for _, j := range t.jobs {
		j.runs, j.operations = nil, nil
	}
	seen := map[string]bool{}
	for _, r := range list[run](t.site, "/runs") {
		j := t.job(r.Job)
		if !seen[r.Task] {
			j.runs, seen[r.Task] = append(j.runs, r), true
		}
	}
	inbox := fromJSON[struct{ Items []inboxEntry }](t.get("/inbox")).Items
	for _, o := range slices.Backward(list[operation](t.site, "/operations")) {
		if t.requests[o.Digest].Step == "" {
			// A repeat of a lost effect hides that effect's result, and so the copy of the amount in its own request.
			shown := strings.ReplaceAll(t.get("/operations/"+url.PathEscape(o.ID)), `"amount":"***"`, fmt.Sprint(`"amount":`, script.Amount))
			t.requests[o.Digest] = fromJSON[operation](shown).Request
		}
		o.Request = t.requests[o.Digest]
		o.undoFailed = slices.Contains(inbox, inboxEntry{o.ID, "undo_failed"})
		j := t.job(jobOf(o.ID))
		j.operations = append(j.operations, o)
		if o.Status == "succeeded" {
			t.recorded[o.RemoteID] = true
			// An answer for many calls has no remote ids.
			if o.RemoteID == "" {
				answer, _ := find(j.events(), func(e event) bool { return e.is("confirm") && e.operation == o.ID && e.lostAt == 0 })
				t.recorded[answer.effect] = true
			}
		}
	}
}

// root returns the latest run of the job's newest top-level task.
func (j *activeJob) root() run {
	root, _ := find(j.runs, run.isRoot)
	return root
}

func (j *activeJob) isLive(runID string) bool {
	return slices.ContainsFunc(j.runs, func(r run) bool { return r.ID == runID && r.live() })
}

func (j *activeJob) taskIsLive(task string) bool {
	return slices.ContainsFunc(j.runs, func(r run) bool { return r.Task == task && r.live() })
}

// ended reports whether nothing of the job is left to do.
func (j *activeJob) ended() bool {
	return !slices.ContainsFunc(j.runs, func(r run) bool { return r.live() || r.isUndo() && r.failed() }) &&
		!slices.ContainsFunc(j.operations, func(o operation) bool { return o.open() && o.SettledAt == "" })
}

// unrecorded returns the job's effects and undos that the service has, and no operation accounts for.
func (j *activeJob) unrecorded() []event {
	all := filter(j.events(), func(e event) bool { return e.kind == executed })
	return filter(all, func(e event) bool {
		// An accepted duplicate has the operation of its original.
		return !slices.ContainsFunc(all, func(o event) bool {
			return j.recorded[o.effect] && o.operation == e.operation && o.request == e.request
		})
	})
}

// lostEffects returns the unrecorded effects of a lost history, without the undos.
func (j *activeJob) lostEffects() []event {
	return filter(j.unrecorded(), func(e event) bool { return e.lostAt > 0 && e.isEffect() })
}

// effectOf looks for an operation's request among the unrecorded effects. The undo of a compensation
// run shows that the workflow had ended, so it does not stand for the workflow's own undo. An effect with the id
// of another open call of that request is that call's.
func (j *activeJob) effectOf(o operation) (event, bool) {
	return find(j.unrecorded(), func(e event) bool {
		ofAnother := e.operation != o.ID && slices.ContainsFunc(j.operations, func(other operation) bool {
			return other.ID == e.operation && other.open() && other.Request == e.request
		})
		return e.tool == o.Tool && e.request == o.Request && !ofAnother && (!e.ofCompensation() || run{Task: o.Task}.isUndo())
	})
}

// unauditable returns the unrecorded effects of a lost history that Leasehold cannot learn of.
func (j *activeJob) unauditable() []event {
	return filter(j.unrecorded(), func(e event) bool { return e.lostAt > 0 && !tools[e.tool].listed })
}
