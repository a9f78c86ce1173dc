//go:build ci

package dbconn_test

import (
	"context"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"

	"github.com/leasehold/leasehold/internal/testutil/pgtest"
)

// Each mode is tested with an empty pool, and with several idle server connections.
func TestLentDetectsTransactionAndStatementPooling(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		settings []string
		want     bool
	}{
		"by the transaction":              {want: true},
		"by the transaction, one server":  {settings: []string{"default_pool_size = 1"}, want: true},
		"by the transaction, round robin": {settings: []string{"server_round_robin = 1"}, want: true},
		"by the statement":                {settings: []string{"pool_mode = statement"}, want: true},
		"by the session":                  {settings: []string{"pool_mode = session"}, want: false},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			var options []pgtest.PoolerOption
			for _, line := range c.settings {
				options = append(options, pgtest.PoolerSetting(line))
			}
			dsn := pgtest.NewPooler(t, pgtest.New(t), "exec", options...).DSN("worker")
			if got, _ := lent(t, dsn); got != c.want {
				t.Errorf("no server process there: lent %v, want %v", got, c.want)
			}
			leaveServers(t, dsn)
			if got, _ := lent(t, dsn); got != c.want {
				t.Errorf("several server processes there: lent %v, want %v", got, c.want)
			}
		})
	}
}

// leaveServers makes the pooler open several server connections, if it can, and leaves them idle.
func leaveServers(t *testing.T, dsn string) {
	t.Helper()
	for range 4 {
		ctx, stop := context.WithTimeout(t.Context(), 500*time.Millisecond) // the pool may have only one server connection
		defer stop()
		conn, err := pgx.Connect(ctx, dsn)
		if err != nil {
			continue
		}
		defer conn.Close(context.WithoutCancel(ctx))
		_, _ = conn.Exec(ctx, "BEGIN") // refused in statement mode
		_, _ = conn.Exec(ctx, "SELECT 1")
	}
}
