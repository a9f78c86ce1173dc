package workflow_test

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"testing"
	"time"

	"github.com/leasehold/leasehold/internal/replay"
	"github.com/leasehold/leasehold/pkg/protocol"
	"github.com/leasehold/leasehold/pkg/workflow"
)

// ledger is an in-memory backend with a run's journal and operations. It is enough to test Run,
// whose rules concern only the journal's content. Package worker tests the real backend against
// PostgreSQL.
type ledger struct {
	replay.Offline

	run protocol.RunID
	now time.Time
	// committed is the real time of the last commit that no pause has followed.
	committed time.Time

	steps   []workflow.Entry
	ops     []workflow.Operation
	records []workflow.Record
	pauses  []time.Duration

	// answer resolves an operation when it is awaited. If it is nil, the operation succeeds with
	// its request as the result.
	answer func(workflow.Intent) workflow.Operation
	intent map[protocol.OperationID]workflow.Intent
	// amend, if not nil, is called when an operation is awaited. Returning another request
	// simulates an operator's amendment.
	amend func(workflow.Intent) json.RawMessage
	// stop, if not nil, is returned by every method.
	stop error
}

func newLedger() *ledger {
	return &ledger{
		run:    protocol.RunID(protocol.NewOwner()),
		now:    time.Date(2026, 1, 1, 0, 0, 0, 0, time.UTC),
		intent: make(map[protocol.OperationID]workflow.Intent),
	}
}

func (l *ledger) state(input string) workflow.State {
	return workflow.State{
		RunID: l.run, TaskID: "task", Tenant: "default", Attempt: 1, Now: l.now,
		Input: json.RawMessage(input), Journal: l.steps, Operations: l.ops,
	}
}

// untyped is a workflow that reads its input itself.
type untyped func(context.Context, *workflow.Run) (any, error)

func (untyped) Name() string { return "test" }

func (u untyped) Run(ctx context.Context, r *workflow.Run) (any, error) { return u(ctx, r) }

// execute runs fn once against the ledger's current state.
func (l *ledger) execute(ctx context.Context, fn func(context.Context, *workflow.Run) (any, error)) workflow.Outcome {
	return workflow.Execute(ctx, untyped(fn), l.state(`{"order": 9007199254740993}`), l)
}

func (l *ledger) Ready(context.Context) error { return l.stop }

func (l *ledger) Commit(_ context.Context, rec workflow.Record) error {
	if l.stop != nil {
		return l.stop
	}
	l.records, l.committed = append(l.records, rec), time.Now()
	switch rec.Kind {
	case workflow.RecordStep:
		l.steps = append(l.steps, workflow.Entry{Step: rec.Step, Payload: asJSONB(rec.Payload), CreatedAt: l.now})
	case workflow.RecordPlan:
		l.steps = append(l.steps, workflow.Entry{Step: rec.Step, Payload: asJSONB(rec.Payload), CreatedAt: l.now})
		for _, in := range rec.Intents {
			l.intent[in.ID] = in
			l.ops = append(l.ops, workflow.Operation{
				ID: in.ID, RunID: l.run, Step: in.Step, Version: in.Version,
				Tool: in.Tool, Digest: in.Digest, Status: protocol.OperationPrepared,
			})
		}
	case workflow.RecordCheckpoint:
	}
	return nil
}

func (l *ledger) Await(_ context.Context, w workflow.Awaited) ([]workflow.Operation, []protocol.Event, error) {
	if l.stop != nil {
		return nil, nil, l.stop
	}
	var out []workflow.Operation
	for i, op := range l.ops {
		for _, id := range w.Operations {
			if op.ID == id {
				l.ops[i] = l.decide(op)
				out = append(out, l.ops[i])
				if l.amend == nil {
					continue
				}
				if body := l.amend(l.intent[id]); body != nil {
					l.ops[i] = l.replace(op, body)
					out[len(out)-1] = l.ops[i]
				}
			}
		}
	}
	return out, nil, nil
}

func (l *ledger) decide(op workflow.Operation) workflow.Operation {
	op.Status = protocol.OperationSucceeded
	op.Result = l.intent[op.ID].Body
	if l.answer != nil {
		a := l.answer(l.intent[op.ID])
		op.Status, op.Result, op.RemoteID = a.Status, a.Result, a.RemoteID
	}
	return op
}

// replace registers the amended version of op and returns op's new state.
func (l *ledger) replace(op workflow.Operation, body json.RawMessage) workflow.Operation {
	next := op
	next.Version++
	id, err := protocol.NewOperationID("default", l.run, op.Step, next.Version)
	if err != nil {
		panic(err)
	}
	next.ID, next.Digest = id, "of "+string(body)
	in := l.intent[op.ID]
	in.ID, in.Version, in.Body = next.ID, next.Version, body
	l.intent[next.ID] = in
	l.ops = append(l.ops, next)
	op.Status, op.Amended, op.Result = protocol.OperationCancelled, next.Version, nil
	return op
}

func (l *ledger) Compensated(context.Context) ([]workflow.Operation, error) { return nil, l.stop }

func (l *ledger) Pause(_ context.Context, d time.Duration) error {
	if l.stop != nil {
		return l.stop
	}
	l.pauses = append(l.pauses, d)
	// A sleep pauses only for what is left since its commit, so that time has passed too.
	if !l.committed.IsZero() {
		d += time.Since(l.committed)
	}
	l.now, l.committed = l.now.Add(d), time.Time{}
	return nil
}

// asJSONB imitates a round trip through jsonb, which changes only the formatting.
func asJSONB(raw json.RawMessage) json.RawMessage {
	var b bytes.Buffer
	if err := json.Indent(&b, raw, "", " "); err != nil {
		panic(err)
	}
	return b.Bytes()
}

func compact(t *testing.T, raw json.RawMessage) string {
	t.Helper()
	var b bytes.Buffer
	if err := json.Compact(&b, raw); err != nil {
		t.Fatalf("compact %s: %v", raw, err)
	}
	return b.String()
}

func (l *ledger) kinds() []workflow.RecordKind {
	var out []workflow.RecordKind
	for _, r := range l.records {
		out = append(out, r.Kind)
	}
	return out
}

func succeeded(t *testing.T, out workflow.Outcome, want string) {
	t.Helper()
	if out.Kind != workflow.Succeeded {
		t.Fatalf("outcome is %d (%v), want success", out.Kind, out.Err)
	}
	if compact(t, out.Result) != want {
		t.Fatalf("result is %s, want %s", out.Result, want)
	}
}

var errBoom = errors.New("boom")

// executeWith is like execute, and calls after for each accepted record.
func (l *ledger) executeWith(ctx context.Context, fn func(context.Context, *workflow.Run) (any, error), after func(workflow.Record)) workflow.Outcome {
	return workflow.Execute(ctx, untyped(fn), l.state(`null`), &watched{ledger: l, after: after})
}

type watched struct {
	*ledger
	after func(workflow.Record)
}

func (w *watched) Commit(ctx context.Context, rec workflow.Record) error {
	err := w.ledger.Commit(ctx, rec)
	if err == nil {
		w.after(rec)
	}
	return err
}
