package worker

import (
	"context"
	"strconv"
	"strings"
	"time"

	"github.com/leasehold/leasehold/internal/db/dbquery"
	"github.com/leasehold/leasehold/internal/loops"
	"github.com/leasehold/leasehold/pkg/backoff"
	"github.com/leasehold/leasehold/pkg/protocol"
)

const (
	// stepReportInterval is the pause between two reports of running steps. Shorter steps are never reported.
	stepReportInterval = 2 * time.Second
	// stepReportRenewal is how often a step that is still running is reported again. A report expires after three times as long.
	stepReportRenewal = time.Minute
)

// runningStep is the local step that a session executes.
type runningStep struct {
	id    protocol.StepID
	began time.Time
	// These describe its last stored report. Only reportSteps uses them.
	reportedAt time.Time
	revision   protocol.Revision
}

// SetRunningStep tells the worker which step workflow.Do executes, or with "" that it has returned.
func (e *execution) SetRunningStep(id protocol.StepID) {
	var step *runningStep
	if id != "" {
		step = &runningStep{id: id, began: time.Now()}
	}
	e.session.Load().step.Store(step)
}

// reportSteps tells operators of long steps, until ctx ends. A failure affects no run.
func (w *Worker) reportSteps(ctx context.Context) {
	for loops.Sleep(ctx, backoff.Spread(stepReportInterval)) {
		steps, reports := w.unreportedSteps()
		if len(steps) == 0 {
			continue
		}
		if err := dbquery.ReportSteps(ctx, w.store, reports); err != nil {
			w.log.DebugContext(ctx, "failed to report running steps", "error", err)
			continue
		}
		for i, step := range steps {
			step.reportedAt, step.revision = time.Now(), reports[i].Revision
		}
	}
}

func (w *Worker) unreportedSteps() (steps []*runningStep, reports []dbquery.StepReport) {
	w.mu.Lock()
	defer w.mu.Unlock()
	for s := range w.sessions {
		// Read the revision before the step. Otherwise the step could finish in between, and be reported as running at
		// the revision that stored its result.
		revision := s.journal.revision()
		step := s.step.Load()
		if step == nil || time.Since(step.began) < stepReportInterval {
			continue
		}
		if step.revision != revision || time.Since(step.reportedAt) >= stepReportRenewal {
			// The id of a local step may have any bytes, and one that PostgreSQL refuses would fail all reports.
			id := protocol.StepID(strings.Trim(strconv.Quote(string(step.id)), `"`))
			steps = append(steps, step)
			reports = append(reports, dbquery.StepReport{Lease: s.acquired.Lease, Revision: revision, StepID: id, Age: time.Since(step.began)})
		}
	}
	return steps, reports
}
