package dbquery

import (
	"context"
	"strings"

	"github.com/google/uuid"
	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgxpool"

	"github.com/leasehold/leasehold/internal/db/dbcall"
)

// Hit is a search result.
type Hit struct {
	Kind string // run, task or operation
	ID   string
	// Why names the identifier that matched.
	Why string
}

// Search finds runs, tasks and operations by identifier. It matches a run id, a trace id (the run
// id without dashes), a task id or its prefix, an operation id, the owner of a held lease, and a
// remote id within the newest 2,000 runs.
func Search(ctx context.Context, pool *pgxpool.Pool, text string) ([]Hit, error) {
	text = strings.TrimSpace(text)
	if text == "" || len(text) > 300 {
		return nil, nil
	}
	var id *uuid.UUID
	if u, err := uuid.Parse(text); err == nil {
		id = &u
	}
	return dbcall.Query(ctx, pool, dbcall.Retried("search", searchSQL, text, id), pgx.RowToStructByPos[Hit])
}
