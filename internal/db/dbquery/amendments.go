package dbquery

import (
	"context"

	"github.com/jackc/pgx/v5"

	"github.com/leasehold/leasehold/internal/db/dbcall"
	"github.com/leasehold/leasehold/pkg/protocol"
)

const hasAmendedFamilySQL = `SELECT leasehold.has_amended_family($1)`

// HasAmendedFamily reports whether an operator has amended a request in any run of the run's family.
func HasAmendedFamily(ctx context.Context, db Database, run protocol.RunID) (bool, error) {
	return first(dbcall.Query(ctx, db.Pool(), dbcall.Retried("look for amendments", hasAmendedFamilySQL, run.String()), pgx.RowTo[bool]))
}
