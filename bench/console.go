package main

import (
	"context"
	"errors"
	"fmt"

	"github.com/leasehold/leasehold/pkg/store"
)

// browseProbes are the queries of the console's pages. They run last, so that the small tables have
// enough rows for full pages.
func browseProbes() []probe {
	page := func(name, what string, read func(ctx context.Context, s browsed) (rows int, err error)) probe {
		return probe{name, "", "us", what, true, openBrowse(read)}
	}
	runs := func(ctx context.Context, s browsed, q store.RunQuery) (int, error) {
		p, err := s.store.BrowseRuns(ctx, q)
		return len(p.Runs), err
	}
	return []probe{
		page("big_console_overview", "the queries of the console's overview", readOverview),
		page("big_console_runs", "the console's list of runs, first page of 50", func(ctx context.Context, s browsed) (int, error) {
			return runs(ctx, s, store.RunQuery{})
		}),
		page("big_console_runs_half_way", "the same, the page after half of all runs", func(ctx context.Context, s browsed) (int, error) {
			return runs(ctx, s, store.RunQuery{After: s.halfWay})
		}),
		page("big_console_runs_succeeded", "the same, first page of those that succeeded", func(ctx context.Context, s browsed) (int, error) {
			return runs(ctx, s, store.RunQuery{Status: "succeeded"})
		}),
		page("big_console_operations", "the console's list of operations, first page", func(ctx context.Context, s browsed) (int, error) {
			p, err := s.store.BrowseOperations(ctx, store.OperationQuery{})
			return len(p.Operations), err
		}),
	}
}

// browsed is the store and cursor that the browse probes use.
type browsed struct {
	store   *store.Store
	halfWay store.Cursor
}

const halfWaySQL = `SELECT r.created_at, r.run_id::text FROM leasehold.agent_runs r WHERE r.status = 'succeeded'
  ORDER BY r.created_at DESC OFFSET (SELECT count(*) / 2 FROM leasehold.agent_runs x WHERE x.status = 'succeeded') LIMIT 1`

func openBrowse(
	read func(context.Context, browsed) (int, error),
) func(context.Context, *bench, *database) (func(context.Context) (sample, error), error) {
	return func(ctx context.Context, b *bench, d *database) (func(context.Context) (sample, error), error) {
		var (
			s   browsed
			err error
		)
		if s.store, err = d.store(ctx, "operator", 2); err != nil {
			return nil, err
		}
		if err := d.super.QueryRow(ctx, halfWaySQL).Scan(&s.halfWay.At, &s.halfWay.ID); err != nil {
			return nil, fmt.Errorf("find the run half-way: %w", err)
		}
		return func(ctx context.Context) (sample, error) {
			return closedLoop(ctx, 1, b.opts.load()/8, func(ctx context.Context, _ int) (int, error) {
				rows, err := read(ctx, s)
				if err == nil && rows == 0 {
					err = errors.New("the page is empty")
				}
				return 1, err
			})
		}, nil
	}
}

func readOverview(ctx context.Context, s browsed) (int, error) {
	var errs [5]error
	_, errs[0] = s.store.BrowseOverview(ctx)
	_, errs[1] = s.store.BrowseInbox(ctx, false)
	minutes, err := s.store.BrowseThroughput(ctx)
	errs[2] = err
	_, errs[3] = s.store.ListQueues(ctx)
	_, errs[4] = s.store.ToolPauses(ctx)
	return len(minutes), errors.Join(errs[:]...)
}
