package control

import (
	"context"
	"slices"

	"github.com/leasehold/leasehold/internal/db/dbquery"
	"github.com/leasehold/leasehold/pkg/protocol"
)

// Search finds runs, tasks and operations by id.
func (s *Service) Search(ctx context.Context, text string) ([]dbquery.Hit, error) {
	ctx, tenants, err := admitFiltered(ctx)
	if err != nil {
		return nil, err
	}
	hits, err := dbquery.Search(ctx, s.store.Pool(), text)
	if err != nil || tenants == "" {
		return hits, err
	}
	tasks, runs := make([]protocol.TaskID, len(hits)), make([]protocol.RunID, len(hits))
	for i, h := range hits {
		tasks[i] = protocol.TaskID(h.ID)
		runs[i], _ = protocol.ParseRunID(h.ID) // another kind of id finds no run
	}
	own, err := s.findOwn(ctx, tenants, tasks, runs)
	return slices.DeleteFunc(hits, func(h dbquery.Hit) bool {
		switch h.Kind {
		case "operation":
			return !tenants.Allows(tenantOf(protocol.OperationID(h.ID)))
		case "task":
			_, ok := own.tasks[protocol.TaskID(h.ID)]
			return !ok
		}
		run, err := protocol.ParseRunID(h.ID)
		return err != nil || !own.runs[run]
	}), err
}
