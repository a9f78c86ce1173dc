package store

import (
	"context"
	"fmt"
	"strings"

	"github.com/jackc/pgx/v5"

	"github.com/leasehold/leasehold/internal/db/dbconn"
	"github.com/leasehold/leasehold/pkg/protocol"
)

// ErrExecMode means that a connection string leads to a pooler in transaction mode, but makes pgx
// keep state in the session (default_query_exec_mode is cache_statement, the default, or
// describe_exec). It wraps protocol.ErrInvalid.
var ErrExecMode = fmt.Errorf("%w: default_query_exec_mode", protocol.ErrInvalid)

// checkExecMode refuses a new connection to a pooler in transaction mode if pgx's exec mode needs session state. It
// must run before any other statement on the connection. A statement prepared earlier would stay on a backend that the
// pooler then gives to other clients.
func checkExecMode(ctx context.Context, conn *pgx.Conn) error {
	config := conn.Config()
	mode := config.DefaultQueryExecMode
	if mode != pgx.QueryExecModeCacheStatement && mode != pgx.QueryExecModeDescribeExec {
		return nil
	}
	lent, err := dbconn.Lent(ctx, conn, func(ctx context.Context) (*pgx.Conn, error) { return dbconn.ConnectConfig(ctx, config) })
	if err != nil || !lent {
		return err
	}
	return fmt.Errorf("%w: the server is a pooler in transaction mode, which does not support %q: end the connection string "+
		"with ?default_query_exec_mode=exec", ErrExecMode, strings.ReplaceAll(mode.String(), " ", "_"))
}
