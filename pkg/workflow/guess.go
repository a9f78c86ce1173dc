package workflow

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/leasehold/leasehold/pkg/protocol"
)

// This file has the heuristics by which edition 1 decides what a retry repeats: matching an error by its text, matching steps
// by their ids, and rehearsals. They can wrongly repeat a failed step after a fallback step has had its effect. Released
// programs rely on them as they are, so do not refine them. Edition 2 runs none of this; see retry.go.
//
// A task retry repeats the steps whose error ended the run, and restarts the steps that were cancelled after that error.
// If the code made further calls after the error, the journal cannot tell why. They may be independent, as in a loop that
// collects errors, or a reaction, such as a refund. Repeating the failed step is safe only if they are independent.
// Edition 1 assumes so if two conditions hold: the calls resemble the failed step, and a rehearsal reaches them.
//
// A rehearsal runs the code in memory. Each step without a recorded outcome succeeds with a zero
// value. A rehearsal alone is no proof, because code may react to a zero value as to an error.

var errRehearsalEnded = errors.New("the rehearsal has ended")

// newRehearsalSteps bounds how far a rehearsal goes beyond the journal.
const newRehearsalSteps = 10_000

// prepareRetry runs before the replay of a task retry. It sets r.independent to the recorded steps that seem unrelated
// to the failure, so that the failed step may be repeated before the code reaches them. If a rehearsal shows that the
// replay would only fail again, prepareRetry returns that failure and true. The replay is then skipped, so that it
// restarts no step before failing.
func (r *Run) prepareRetry(ctx context.Context, wf Workflow) (out Outcome, fails bool) {
	j := r.journal
	if _, hosted := wf.(hostedWorkflow); hosted || j.inherited == 0 || r.state.Edition >= 2 || j.chosen == j.inherited {
		return Outcome{}, false
	}
	if j.inherited == j.length && len(j.errors)+len(j.rejections) > 0 && !r.state.DryRun {
		// Fail at once only if the rehearsal reached every recorded step and needs no retry note. Otherwise the code
		// must really execute, to block the run or to journal which steps the next retry repeats.
		if run, err := rehearse(ctx, wf, r.state, false); run != nil && err != nil && len(run.journal.unvisited) == 0 {
			if retry, permanent := run.judgeReturned(err); retry == nil {
				return failedAttempt(err, permanent), true
			}
		}
	}
	// Compare only step ids before the rehearsal. A step that never started has no recorded tool or workflow to compare.
	if len(j.laterRounds(j, roundID)) == 0 {
		return Outcome{}, false
	}
	if run, err := rehearse(ctx, wf, r.state, true); run != nil && err == nil {
		r.independent = j.laterRounds(run.journal, (*journal).resemblance)
		maps.DeleteFunc(r.independent, func(id protocol.StepID, _ milestone) bool {
			_, skipped := run.journal.unvisited[id]
			return skipped
		})
	}
	if len(r.independent) > 0 && j.inherited == j.length && r.state.Logger != nil && !r.state.DryRun {
		r.state.Logger.WarnContext(ctx, "retry guesses that later calls do not depend on a failed step; use --step or edition 2", "run_id", r.RunID())
	}
	return Outcome{}, false
}

// laterRounds returns the recorded steps after the first retried failure that look like later iterations of a loop.
// These are all signals, and the calls and children that have the same key as a retried step. If a retried step never
// started, its key is computed from rehearsed, the journal of the rehearsal.
func (j *journal) laterRounds(rehearsed *journal, key func(*journal, protocol.StepID) string) map[protocol.StepID]milestone {
	retried := map[string]bool{}
	for id := range j.resumed {
		if j.startOf(id) == 0 {
			retried[key(rehearsed, id)] = true
		} else {
			retried[key(j, id)] = true
		}
	}
	later := maps.Clone(j.unvisited)
	maps.DeleteFunc(later, func(id protocol.StepID, m milestone) bool {
		return m.position <= j.firstResumed || m.signal == "" && !retried[key(j, id)]
	})
	return later
}

// lastPart matches the end of a step id that differs between the iterations of a loop, such as "-ann" in "pay-ann" or "7" in "pay7".
var lastPart = regexp.MustCompile(`[-.:_][^-.:_]*$|\d+$`)

func roundID(_ *journal, id protocol.StepID) string {
	return lastPart.ReplaceAllString(string(id), "-")
}

// resemblance returns a key that is equal for the calls or children which different iterations of one loop start. It consists
// of the tool or workflow, and the step id without its last part.
func (j *journal) resemblance(id protocol.StepID) string {
	op, _ := j.latest(id)
	return op.Tool + "\n" + j.children[id].Workflow + "\n" + roundID(j, id)
}

// rehearse runs wf in memory, and returns the Run that it used and the workflow's error. The Run is nil if the code did not reach
// its end. A step without a recorded outcome succeeds if assume is true, and otherwise stops the rehearsal.
func rehearse(ctx context.Context, wf Workflow, state State, assume bool) (*Run, error) {
	state.DryRun = true
	backend := &rehearsal{stepsLeft: 3*(len(state.Journal)+len(state.Operations)) + newRehearsalSteps}
	for _, op := range state.Operations {
		put(&backend.operations, op.ID, op)
	}
	run, err := newRun(ctx, wf, state, backend)
	if err != nil {
		return nil, err
	}
	backend.run, run.rehearsing, run.assuming = run, true, assume
	_, err = invoke(ctx, wf, run)
	if stopped, misuse := run.close(); stopped != nil || misuse != nil || run.busy.Load() || ctx.Err() != nil {
		return nil, err
	}
	if _, continued := errors.AsType[*continuation](err); continued {
		err = nil
	}
	return run, err
}

// rehearsal is an [EventBackend] that stores and sends nothing, and never waits.
type rehearsal struct {
	run        *Run
	operations map[protocol.OperationID]Operation
	stepsLeft  int
}

var _ EventBackend = (*rehearsal)(nil)

func (b *rehearsal) Ready(context.Context) error {
	b.stepsLeft--
	if b.stepsLeft < 0 || b.run.ctx.Err() != nil {
		return &Stopped{Cause: errRehearsalEnded}
	}
	return nil
}

func (b *rehearsal) Commit(_ context.Context, rec Record) error {
	for _, in := range rec.Intents {
		put(&b.operations, in.ID, in.operation(b.run.state.RunID))
	}
	return nil
}

func (b *rehearsal) Await(ctx context.Context, w Awaited) (ops []Operation, events []protocol.Event, err error) {
	if !b.run.assuming {
		return nil, nil, &Stopped{Cause: errRehearsalEnded}
	}
	now := b.run.now()
	for _, id := range w.Operations {
		op, ok := b.operations[id]
		if !ok {
			return nil, nil, &Stopped{Cause: errRehearsalEnded}
		}
		op.Status, op.UpdatedAt = protocol.OperationSucceeded, now
		ops = append(ops, op)
	}
	for _, name := range w.Events {
		events = append(events, protocol.Event{Name: name, Data: json.RawMessage("null"), Status: protocol.RunSucceeded, At: now})
	}
	return ops, events, b.Ready(ctx)
}

func (b *rehearsal) Wait(ctx context.Context, ids []protocol.OperationID) ([]Operation, error) {
	ops, _, err := b.Await(ctx, Awaited{Operations: ids})
	return ops, err
}

func (b *rehearsal) Pause(ctx context.Context, _ time.Duration) error {
	_, _, err := b.Await(ctx, Awaited{})
	return err
}

func (b *rehearsal) Compensated(context.Context) ([]Operation, error) {
	return nil, &Stopped{Cause: errRehearsalEnded}
}

// guessFailures returns the sorted indexes in r.failures of the step errors that err contains, matched by their text. If
// several steps failed with the same text, it takes the last, because the workflow may have handled the earlier ones.
func (r *Run) guessFailures(err error) (found []int) {
	if len(r.failures) == 0 {
		return nil
	}
	// fmt.Sprint survives an error that is a nil pointer.
	byText := map[string][]int{}
	for i, f := range r.failures {
		for _, e := range f.errs {
			text := fmt.Sprint(e)
			byText[text] = append(byText[text], i)
		}
	}
	claim := func(text string) bool {
		candidates := byText[text]
		if n := len(candidates) - 1; n >= 0 {
			found, byText[text] = append(found, candidates[n]), candidates[:n]
		}
		return len(candidates) > 0
	}
	var walk func(err error, depth int)
	walk = func(err error, depth int) {
		causes := causesOf(err)
		// A loop can nest errors.Join deeply, and the text of each level repeats all below it.
		if (depth < maxErrorDepth || len(causes) < 2) && claim(fmt.Sprint(err)) || depth > maxJoinDepth {
			return
		}
		for _, cause := range causes {
			walk(cause, depth+1)
		}
		if len(causes) > 0 {
			return
		}
		// An error that was wrapped with %v has lost its causes, but ends with their text.
		for text, more := fmt.Sprint(err), true; more; {
			_, text, more = strings.Cut(text, ": ")
			if more && r.isRecent(byText[text], text) {
				more = !claim(text)
			}
		}
	}
	walk(err, 0)
	slices.Sort(found)
	return slices.Compact(found)
}

// isRecent reports whether text, a suffix of the message of the workflow's error, can be trusted to identify a step's
// failure. candidates has the indexes in r.failures of the failures with that text. The text is trusted if one of them
// is the newest failure, or if there is a candidate and the text begins with `step "`.
func (r *Run) isRecent(candidates []int, text string) bool {
	return len(candidates) > 0 && (candidates[len(candidates)-1] == len(r.failures)-1 || strings.HasPrefix(text, `step "`))
}
