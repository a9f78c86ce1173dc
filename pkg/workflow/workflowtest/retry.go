package workflowtest

import (
	"encoding/json"
	"fmt"
	"path"
	"slices"
	"strings"

	"github.com/google/uuid"

	"github.com/leasehold/leasehold/pkg/protocol"
	"github.com/leasehold/leasehold/pkg/workflow"
)

// retryNote has the members of a note that concern a retry.
type retryNote struct {
	Error    json.RawMessage   `json:"error,omitempty"`
	Expired  json.RawMessage   `json:"expired,omitempty"`
	Skipped  json.RawMessage   `json:"skipped,omitempty"`
	Rejected bool              `json:"rejected,omitempty"`
	Retry    []protocol.StepID `json:"retry,omitempty"`
	Restart  []protocol.StepID `json:"restart,omitempty"`
	Unclear  []protocol.StepID `json:"unclear,omitempty"`
	Final    bool              `json:"final,omitempty"`
	Chosen   bool              `json:"chosen,omitempty"`
	Overdue  bool              `json:"overdue,omitempty"`
}

// failures is what the journal of a line says about its failed steps, like the SQL function recorded_steps.
type failures struct {
	failed, cancelled, expired map[protocol.StepID]bool
	// last is the note that ends the last run.
	last retryNote
}

func (f *failures) withdraw(n retryNote) {
	for _, id := range n.Retry {
		f.failed[id], f.cancelled[id] = false, f.cancelled[id] && !slices.Contains(n.Restart, id)
	}
}

func (l *line) failures() failures {
	f := failures{failed: map[protocol.StepID]bool{}, cancelled: map[protocol.StepID]bool{}, expired: map[protocol.StepID]bool{}}
	for i, e := range l.state.Journal {
		rec := decode[struct {
			Do     json.RawMessage
			Note   retryNote
			Cancel struct {
				Child    protocol.TaskID
				TimedOut bool `json:"timed_out"`
			}
		}](l.task.env.t, "journal", e.Payload)
		f.failed[e.Step] = f.failed[e.Step] || rec.Note.Error != nil || rec.Note.Rejected
		if child, ok := strings.CutSuffix(string(e.Step), "/compensate"); ok && (rec.Do != nil || rec.Note.Error != nil) {
			f.failed[protocol.StepID(child)] = true
		}
		f.expired[e.Step] = f.expired[e.Step] || rec.Note.Expired != nil || rec.Note.Overdue
		f.cancelled[e.Step] = f.cancelled[e.Step] || rec.Cancel.Child != "" && !rec.Cancel.TimedOut
		if rec.Note.Skipped == nil {
			f.last = rec.Note
		}
		f.last.Final = f.last.Final || f.last.Unclear != nil && i+1 == len(l.state.Journal)
		if !f.last.Final {
			f.withdraw(f.last)
		}
		if e.RunID != l.state.RunID && (i+1 == len(l.state.Journal) || l.state.Journal[i+1].RunID != e.RunID) {
			f.withdraw(f.last)
			f.last = retryNote{}
		}
	}
	return f
}

// retryPlan mirrors the SQL functions retry_steps and steps_refusal.
type retryPlan struct {
	// named is nil unless the caller chooses steps.
	named, found []protocol.StepID
	unclear      []string
	// undone has the effects that the code undid after a failure to be repeated.
	undone  []protocol.OperationID
	choices map[*line]retryNote
}

func (p *retryPlan) add(t *task, prefix protocol.StepID) error {
	if err := t.refusal(); err != nil {
		return err
	}
	f := t.line().failures()
	history := t.line().history()
	for _, id := range f.last.Unclear {
		p.unclear = append(p.unclear, history.describe(prefix, id))
	}
	if p.named != nil {
		f.last = p.choose(f, prefix)
		p.choices[t.line()] = f.last
	}
	if f.last.Final {
		p.undone = append(p.undone, t.line().undoneBy(history.after(f.last.Retry...))...)
	}
	f.withdraw(f.last)
	for _, child := range t.line().children {
		id := protocol.StepID(path.Base(string(child.id)))
		if child.err == nil || !child.inherited && (f.failed[id] || f.cancelled[id]) {
			continue
		}
		if err := p.add(child, prefix+id+"/"); err != nil {
			return err
		}
	}
	return nil
}

func (p *retryPlan) choose(f failures, prefix protocol.StepID) retryNote {
	steps := slices.DeleteFunc(slices.Clone(f.last.Retry), func(id protocol.StepID) bool { return slices.Contains(f.last.Unclear, id) })
	for _, name := range p.named {
		rest, below := strings.CutPrefix(string(name), string(prefix))
		if id := protocol.StepID(rest); below && (f.failed[id] || f.cancelled[id] || slices.Contains(slices.Concat(f.last.Retry, f.last.Unclear), id)) {
			steps, p.found = append(steps, id), append(p.found, name)
		}
	}
	overdue := slices.ContainsFunc(steps, func(id protocol.StepID) bool { return f.expired[id] })
	return retryNote{Retry: steps, Restart: steps, Final: true, Chosen: true, Overdue: overdue}
}

// retry mirrors the SQL function retry_task.
func (t *task) retry(named []protocol.StepID) error {
	p := retryPlan{named: named, choices: map[*line]retryNote{}}
	if err := p.add(t, ""); err != nil {
		return err
	}
	for _, name := range named {
		if !slices.Contains(p.found, name) {
			t.env.t.Fatalf("step %q has no journaled failure to repeat", name)
		}
	}
	if named == nil && p.unclear != nil {
		return fmt.Errorf("retry task: %w: it is unclear which failed steps to repeat: %s. Choose with RetrySteps", protocol.ErrNotAllowed, strings.Join(p.unclear, "; "))
	}
	if p.undone != nil {
		return fmt.Errorf("retry task: %w: after the failure to be repeated, the workflow undid %v", protocol.ErrNotAllowed, p.undone)
	}
	for l, choice := range p.choices {
		l.finalizeUnclear()
		l.state.Journal = append(l.state.Journal, workflow.Entry{
			Payload: encode(t.env.t, map[string]retryNote{"note": choice}), CreatedAt: t.env.tick(), RunID: l.state.RunID,
		})
	}
	t.resume()
	return nil
}

// finalizeUnclear sets Final on the run's last note if that note lists unclear steps. The operator's choice of steps, which is
// appended next, then replaces the note. The SQL function replayed_entries does the same.
func (l *line) finalizeUnclear() {
	if len(l.state.Journal) == 0 {
		return
	}
	t := l.task.env.t
	last := &l.state.Journal[len(l.state.Journal)-1]
	if n := decode[historyEntry](t, "journal", last.Payload).Note; n.Unclear != nil && !n.Final && last.RunID == l.state.RunID {
		n.Final = true
		rec := decode[map[string]json.RawMessage](t, "journal", last.Payload)
		rec["note"] = encode(t, n)
		last.Payload = encode(t, rec)
	}
}

// refusal returns why t cannot resume, or nil.
func (t *task) refusal() (err error) {
	for _, member := range t.family() {
		for _, l := range member.lines {
			for _, op := range l.operations {
				if op.inFlight() && member.status.Terminal() {
					return fmt.Errorf("retry task: %w: %s", protocol.ErrOpenOperations, op.ID)
				}
				if op.takenBy == t.line() && op.Status == protocol.OperationSucceeded {
					err = fmt.Errorf("retry task: %w: task %s is compensated", protocol.ErrNotAllowed, t.id)
				}
			}
		}
	}
	return err
}

// resume gives t a run that resumes its last one.
func (t *task) resume() {
	l := t.line()
	l.state.RunID, l.state.Attempt, l.state.Checkpoint, l.state.Checkpoints = protocol.RunID(uuid.New()), 1, nil, nil
	t.status, t.result, t.err, t.wait, t.cancelling = protocol.RunRunning, nil, nil, nil, false
	t.mailbox = slices.DeleteFunc(t.mailbox, func(e protocol.Event) bool {
		return e.Status != "" || t.parent == nil && !strings.HasPrefix(e.Sender, familySender)
	})
	for _, child := range l.children {
		if child.inherited {
			child.adopt(true)
		}
	}
}

// adopt mirrors the SQL function adopt_child.
func (t *task) adopt(resume bool) {
	parent := t.parent.task
	parent.mailbox = slices.DeleteFunc(parent.mailbox, func(e protocol.Event) bool { return e.Name == string(t.id) })
	if resume && t.err != nil && t.refusal() == nil {
		t.resume()
	} else if t.status.Terminal() {
		t.tellParent()
	}
}
