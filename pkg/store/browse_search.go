package store

import (
	"context"
	"strings"

	"github.com/google/uuid"
	"github.com/jackc/pgx/v5"

	"github.com/leasehold/leasehold/pkg/store/internal/browse"
)

// Hit is something that a search has found.
type Hit struct {
	Kind string // run, task or operation
	ID   string
	// Why says which of its names it was found by.
	Why string
}

// Search finds runs, tasks and operations by any of their names: a run's id (or its
// trace id, which is the same without dashes), a task's id or how it begins, an
// operation's id, the owner of a lease that is held, or what a remote calls an
// effect (of the newest 2,000 runs).
func (s *Store) Search(ctx context.Context, text string) ([]Hit, error) {
	text = strings.TrimSpace(text)
	if text == "" || len(text) > 300 {
		return nil, nil
	}
	var id *uuid.UUID
	if u, err := uuid.Parse(text); err == nil {
		id = &u
	}
	return query(ctx, s, retried("search", browse.SearchSQL, text, id), pgx.RowToStructByPos[Hit])
}
