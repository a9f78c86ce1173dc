package sqltool

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/jackc/pgx/v5"

	"github.com/leasehold/leasehold/internal/db/dbconn"
	"github.com/leasehold/leasehold/pkg/protocol"
	"github.com/leasehold/leasehold/pkg/tools"
)

// List implements tools.Lister with the record table. It fails if records in the range may have
// been deleted. It has no timeout, because the list may be long.
func (a *adapter) List(ctx context.Context, tool string, since time.Time, found func(tools.Effect) error) error {
	if kept := time.Now().Add(-a.Capabilities.Retention + a.Capabilities.Retention/10); since.Before(kept) {
		return fmt.Errorf("records from before %s may have been deleted (capabilities.retention is %s): list from a later date",
			kept.UTC().Format(time.RFC3339), a.Capabilities.Retention)
	}
	conn, err := dbconn.Acquire(ctx, a.pool)
	if err != nil {
		return a.listError(err)
	}
	defer conn.Release()
	rows, err := conn.Query(ctx, listRecordsSQL, tool, since)
	if err != nil {
		return a.listError(err)
	}
	var e tools.Effect
	var result []byte
	var stop error // the error from found
	_, err = pgx.ForEachRow(rows, []any{&e.OperationID, &e.At, &result}, func() error {
		// The record was written manually or for another ledger.
		if _, err := protocol.ParseOperationID(e.OperationID); err != nil {
			return nil
		}
		e.Result = string(a.succeeded("the effect record exists", result).Result)
		stop = found(e)
		return stop
	})
	switch {
	case stop != nil:
		return stop
	case err != nil:
		return a.listError(err)
	}
	return nil
}

// listError wraps err and redacts any secrets that the server quoted.
func (a *adapter) listError(err error) error {
	return errors.New("list records: " + a.known.Text(err.Error()))
}
