package sqltool

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgconn"
	"github.com/jackc/pgx/v5/pgtype"

	"github.com/leasehold/leasehold/internal/db/dbconn"
	"github.com/leasehold/leasehold/pkg/tools"
)

// errUnfit reports that the statement or the record table cannot support this package's guarantees.
var errUnfit = errors.New("does not fit")

// inspect has the server parse the statement without executing it. Only the server's grammar can tell where a statement
// ends and what kind it is.
//
// Prepare accepts only one statement. EXPLAIN accepts only statements that read or write rows, which excludes COMMIT,
// ROLLBACK, SET, CALL and anything else that could end or reconfigure the transaction. Both checks fail with a syntax
// error, even if a table is missing. Other SQL errors, such as that missing table, can be fixed on the server, so they
// are left for the tool call to report.
func (a *adapter) inspect(ctx context.Context, conn *pgx.Conn) error {
	if a.inspected.Load() {
		return nil
	}
	sql, _, err := arguments(tools.Request{}).RewriteQuery(ctx, conn, a.Statement, nil)
	if err != nil {
		return err
	}
	described, err := conn.PgConn().Prepare(ctx, "", sql, nil)
	if err == nil && !validResult(described.Fields) {
		return fmt.Errorf("statement: %w: %w", errUnfit, errShape)
	}
	if err := judged(err, "is not one statement"); err != nil {
		return err
	}
	_, err = conn.PgConn().Prepare(ctx, "", "EXPLAIN "+sql, nil)
	if err := judged(err, "is not a SELECT, INSERT, UPDATE, DELETE, MERGE or VALUES"); err != nil {
		return err
	}
	if err := checkPersistence(ctx, conn); err != nil {
		return err
	}
	a.inspected.Store(true)
	return nil
}

const syntaxError = "42601"

func judged(err error, what string) error {
	pg, answered := errors.AsType[*pgconn.PgError](err)
	switch {
	case err == nil:
		return nil
	case !answered || pg.Severity == "FATAL" || pg.SeverityUnlocalized == "FATAL":
		return err
	case pg.Code == syntaxError:
		return fmt.Errorf("statement: %w: %s: %w", errUnfit, what, err)
	}
	return nil
}

// validResult reports whether a statement returns no columns or one JSON column.
func validResult(columns []pgconn.FieldDescription) bool {
	return len(columns) == 0 ||
		len(columns) == 1 && (columns[0].DataTypeOID == pgtype.JSONOID || columns[0].DataTypeOID == pgtype.JSONBOID)
}

// checkPersistence rejects an unlogged or temporary record table. A missing record in such a table
// proves nothing.
func checkPersistence(ctx context.Context, conn *pgx.Conn) error {
	results, err := conn.PgConn().Exec(ctx, persistenceSQL).ReadAll()
	if err != nil {
		return err
	}
	for _, row := range results[0].Rows {
		if string(row[0]) != "p" {
			return fmt.Errorf("table leasehold_effects: %w: it is UNLOGGED or TEMPORARY", errUnfit)
		}
	}
	return nil
}

const probeTimeout = 3 * time.Second

// probe inspects the statement at start-up if the database is reachable. An unreachable database is not an error, so that one
// tool's outage cannot stop the process from starting. The statement is then inspected on the first connection.
func (a *adapter) probe() error {
	ctx, cancel := context.WithTimeout(context.Background(), probeTimeout)
	defer cancel()
	conn, err := dbconn.Acquire(ctx, a.pool)
	if err != nil {
		if errors.Is(err, errUnfit) {
			return errors.New(a.known.Text(err.Error()))
		}
		return nil
	}
	conn.Release()
	return nil
}
