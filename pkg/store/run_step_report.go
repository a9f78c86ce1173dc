package store

import (
	"context"
	"time"

	"github.com/leasehold/leasehold/pkg/protocol"
)

// RunningStep is a local step that has started and has no journal entry yet.
type RunningStep struct {
	StepID protocol.StepID `json:"step_id"`
	Since  time.Time       `json:"since"`
}

// StepReport says that a step has been running for Age, and that its run is at Revision.
type StepReport struct {
	Lease    protocol.Lease
	Revision protocol.Revision
	StepID   protocol.StepID
	Age      time.Duration
}

// -- name: ReportSteps
const reportStepsSQL = `SELECT leasehold.report_steps($1, $2, $3, $4, $5, $6)`

// ReportSteps records running steps for display, at most one for each run. A report ends with its lease, with the
// run's next write, or after three minutes.
func (s *Store) ReportSteps(ctx context.Context, steps []StepReport) error {
	var (
		runs, owners, ids       []string
		epochs, revisions, ages []int64
	)
	for _, r := range steps {
		runs, owners, epochs = append(runs, r.Lease.RunID.String()), append(owners, r.Lease.Owner.String()), append(epochs, int64(r.Lease.Epoch))
		revisions, ids, ages = append(revisions, int64(r.Revision)), append(ids, string(r.StepID)), append(ages, r.Age.Milliseconds())
	}
	return s.exec(ctx, retried("report running steps", reportStepsSQL, runs, owners, epochs, revisions, ids, ages))
}
