package control

import (
	"context"
	"time"

	"github.com/leasehold/leasehold/internal/db/dbquery"
	"github.com/leasehold/leasehold/pkg/protocol"
)

// CountRuns counts by status the runs that match the other filters of q, at a bounded cost.
func (s *Service) CountRuns(ctx context.Context, q RunQuery) ([]dbquery.StatusCount, error) {
	if err := checkLabels(q.Labels); err != nil {
		return nil, err
	}
	ctx, tenants, err := admitFiltered(ctx)
	if err != nil {
		return nil, err
	}
	f := dbquery.RunFilter{Workflow: q.Workflow, Queue: q.Queue, Tenant: q.Tenant, Labels: q.Labels, Since: q.Since, NoChildren: q.NoChildren, Roots: q.Roots}
	return dbquery.CountRuns(ctx, s.store.Pool(), f, tenants.List())
}

// CountOperations counts operations by status, at a bounded cost. The tool and the run are optional.
func (s *Service) CountOperations(ctx context.Context, tool string, run protocol.RunID) ([]dbquery.StatusCount, error) {
	ctx, tenants, err := admitFiltered(ctx)
	if err != nil {
		return nil, err
	}
	return dbquery.CountOperations(ctx, s.store.Pool(), tool, run, tenants.List())
}

// Workflows summarises by workflow the live runs, and the finished runs that were created within window.
func (s *Service) Workflows(ctx context.Context, window time.Duration) (dbquery.WorkflowSummary, error) {
	ctx, tenants, err := admitFiltered(ctx)
	if err != nil {
		return dbquery.WorkflowSummary{}, err
	}
	return dbquery.Workflows(ctx, s.store.Pool(), window, tenants.List())
}

// BrowseThroughput counts the runs of each of the last 60 minutes, for all tenants.
func (s *Service) BrowseThroughput(ctx context.Context) ([]dbquery.Minute, error) {
	return dbquery.Throughput(ctx, s.store.Pool())
}

// ToolActivity counts recent operations by tool, for all tenants.
func (s *Service) ToolActivity(ctx context.Context) ([]dbquery.ToolActivity, error) {
	return dbquery.ReadToolActivity(ctx, s.store.Pool())
}
