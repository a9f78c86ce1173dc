package cli

import (
	"context"
	"regexp"
	"strings"
	"time"

	"github.com/leasehold/leasehold/internal/control/causes"
	"github.com/leasehold/leasehold/pkg/protocol"
	"github.com/leasehold/leasehold/pkg/store"
)

const (
	// causeInterval is the shortest pause between two polls for causes.
	causeInterval = 500 * time.Millisecond
	// maxCauses is how many causes one poll prints.
	maxCauses = 10
	// rememberedCauses bounds the memory of a dev that runs for days.
	rememberedCauses = 100_000
)

// countsAndAges matches what changes in the summary of one cause, as in "attempt 2" or "for 1m5s".
var countsAndAges = regexp.MustCompile(`(\d+[smhd]?)+`)

// causePrinter prints why runs are not moving, once for each cause. It ignores errors of its own reads,
// because a cause is only advice.
type causePrinter struct {
	env      *env
	printed  map[protocol.RunID]string
	nextPoll time.Time
}

// isNew reports whether a run has another cause than it had last, and remembers it.
func (p *causePrinter) isNew(run store.RunView) bool {
	if run.Cause == nil {
		return false
	}
	if p.printed == nil || len(p.printed) > rememberedCauses {
		p.printed = map[protocol.RunID]string{}
	}
	last := p.printed[run.RunID]
	p.printed[run.RunID] = string(run.Cause.OperationID) + countsAndAges.ReplaceAllString(run.Cause.Summary, "")
	return p.printed[run.RunID] != last
}

func (p *causePrinter) printCause(run store.RunView) {
	traceback := run.Traceback
	if run.BlockedDetail != nil {
		traceback = run.BlockedDetail.Traceback
	}
	p.env.say("task %s: %s", run.TaskID, run.Cause.Summary)
	for line := range strings.Lines(strings.TrimSpace(strings.TrimSpace(traceback) + "\n" + run.Cause.Advice)) {
		p.env.say("  %s", strings.TrimSuffix(line, "\n"))
	}
}

// printStuck prints the new causes of all runs, if a poll is due.
func (p *causePrinter) printStuck(ctx context.Context, st ledger) {
	began := time.Now()
	if began.Before(p.nextPoll) {
		return
	}
	stuck, _ := st.StuckRuns(ctx, store.StuckQuery{Limit: 1000})
	p.nextPoll = began.Add(min(max(causeInterval, 20*time.Since(began)), 10*time.Second)) // many live runs make a poll slow
	var found []store.RunView
	for _, group := range stuck.Groups {
		for _, run := range group.Runs {
			if group.Cause != store.CauseChild && p.isNew(run) { // the child is listed too
				found = append(found, run)
			}
		}
	}
	for _, run := range found[:min(len(found), maxCauses)] {
		whole, _ := st.GetRun(ctx, run.RunID) // lists have no tracebacks
		run.Traceback = whole.Traceback
		run.BlockedDetail = whole.BlockedDetail
		p.printCause(run)
	}
	if len(found) > maxCauses {
		p.env.say("and %d more: see `leasehold run list --stuck`", len(found)-maxCauses)
	}
}

// causeReporter is a client.Results that prints the causes of the task that it waits for.
type causeReporter struct {
	ledger  ledger
	printer causePrinter
	status  *progress
	began   time.Time
}

// TaskResult long-polls for the result and prints any new cause. The result has a cause only if the poll times out, so
// TaskResult uses a shorter timeout than wait. That timeout grows with the time already waited, up to 10 seconds.
func (r *causeReporter) TaskResult(ctx context.Context, id protocol.TaskID, wait time.Duration) (store.TaskResult, error) {
	result, err := r.ledger.TaskResult(ctx, id, min(wait, max(causeInterval, time.Since(r.began)/10), 10*time.Second))
	if err != nil || result.Cause == "" {
		return result, err
	}
	run, err := r.ledger.GetRun(ctx, result.RunID)
	if err != nil { // a submitter's token may read only the result
		run = store.RunView{RunID: result.RunID, TaskID: id, Cause: &store.Cause{Summary: causes.Title(result.Cause)}}
	}
	if ctx.Err() == nil && r.printer.isNew(run) {
		r.status.clear()
		r.printer.printCause(run)
	}
	return result, nil
}
