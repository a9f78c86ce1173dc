package control

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/leasehold/leasehold/internal/db/dbquery"
	"github.com/leasehold/leasehold/internal/replay/runcheck"
	"github.com/leasehold/leasehold/pkg/protocol"
	"github.com/leasehold/leasehold/pkg/store"
)

// CheckQuery selects the live runs of a check.
type CheckQuery struct {
	store.RunFilter

	// Stuck selects only the stuck runs. Cause selects only those that are stuck for that kind of cause.
	Stuck bool
	Cause store.CauseKind
	// Progress is called with the number of runs so far. It may be nil.
	Progress func(runs int)
}

// checkPage is the number of runs that a check lists at a time.
const checkPage = 200

// CheckRuns replays live runs against code, and reports those that do not fit. It only reads.
// A run that ends meanwhile is left out, and one that begins meanwhile may be.
func (s *Service) CheckRuns(ctx context.Context, q CheckQuery, code runcheck.Code) (runcheck.Report, error) {
	if err := checkLabels(q.Labels); err != nil {
		return runcheck.Report{}, err
	}
	if q.Status == "" {
		q.Status = "live"
	}
	checker := runcheck.New(code, checkSource{s})
	defer checker.Close()
	replays, running := errgroup.WithContext(ctx)
	replays.SetLimit(runcheck.MaxReplays)
	var started, builtIn int
	listErr := s.eachRun(running, q, func(run store.RunView) {
		if checker.IsBuiltIn(run.Workflow) {
			builtIn++
			return
		}
		admitted, done, err := checker.Admit(running, run.Workflow)
		replays.Go(func() error {
			if err != nil {
				return err
			}
			defer done()
			return s.checkRun(admitted, checker, run.RunID)
		})
		started++
		if q.Progress != nil {
			q.Progress(started)
		}
	})
	if err := replays.Wait(); err != nil {
		return runcheck.Report{}, err
	}
	if listErr != nil {
		return runcheck.Report{}, listErr
	}
	report := checker.Report()
	report.BuiltIn = builtIn
	return report, s.maskSamples(ctx, report.Groups)
}

func (s *Service) eachRun(ctx context.Context, q CheckQuery, visit func(store.RunView)) error {
	byCause := q.Stuck || q.Cause != ""
	for position := (store.Page{Limit: checkPage}); ; {
		page, err := scanPage(position, RunCursor,
			func(p store.Page) ([]store.RunView, store.Cursor, error) {
				return s.store.ScanRuns(ctx, q.RunFilter, p)
			})
		if err == nil && byCause {
			err = s.explainRuns(ctx, page.Items)
		}
		if err != nil {
			return err
		}
		for _, run := range page.Items {
			if !byCause || run.Cause != nil && (q.Cause == "" || run.Cause.Kind == q.Cause) {
				visit(run)
			}
		}
		if page.Next.IsZero() {
			return nil
		}
		position.After = page.Next
	}
}

// checkRun checks a run unless it has ended.
func (s *Service) checkRun(ctx context.Context, checker *runcheck.Checker, id protocol.RunID) error {
	live, err := dbquery.ReadLiveRun(ctx, s.store.Pool(), id)
	if errors.Is(err, protocol.ErrNotFound) {
		return nil
	}
	if err != nil {
		return err
	}
	run := runcheck.Recorded{Allowed: live.Allowed, Age: time.Duration(live.AgeMS) * time.Millisecond}
	if err := json.Unmarshal(live.Export, &run.Export); err != nil {
		return fmt.Errorf("read run %s: %w", id, err)
	}
	return checker.Check(ctx, run)
}

// maskSamples hides the errors of tasks with data rules, in place.
func (s *Service) maskSamples(ctx context.Context, groups []runcheck.Group) error {
	var tasks []protocol.TaskID
	for _, g := range groups {
		for _, run := range g.Runs {
			if run.Error != "" {
				tasks = append(tasks, run.TaskID)
			}
		}
	}
	private, err := s.hiddenTasks(ctx, tasks)
	for _, g := range groups {
		for i, run := range g.Runs {
			g.Runs[i].Error = maskText(run.Error, err != nil || slices.Contains(private, run.TaskID))
		}
	}
	return err
}

// checkSource implements runcheck.Source.
type checkSource struct{ s *Service }

func (c checkSource) Request(ctx context.Context, id protocol.OperationID) (json.RawMessage, error) {
	return dbquery.ReadStoredRequest(ctx, c.s.store.Pool(), id)
}

func (c checkSource) WriterShape(ctx context.Context, run protocol.RunID) ([]string, error) {
	return dbquery.ReadShapeOfWriter(ctx, c.s.store.Pool(), run, "")
}

func (c checkSource) ResultShape(ctx context.Context, child protocol.TaskID) ([]string, error) {
	return dbquery.ReadShapeOfWriter(ctx, c.s.store.Pool(), protocol.RunID{}, child)
}

func (c checkSource) ProtectedFields(ctx context.Context, tool string) (pointers []string, err error) {
	inForce, err := c.s.rules.Recent(ctx)
	for _, f := range inForce.For(tool).Protected {
		if f.Part == "request" {
			pointers = append(pointers, f.Field)
		}
	}
	return pointers, err
}
