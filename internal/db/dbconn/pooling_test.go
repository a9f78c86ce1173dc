package dbconn_test

import (
	"context"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"

	"github.com/leasehold/leasehold/internal/db/dbconn"
	"github.com/leasehold/leasehold/internal/testutil/pgtest"
)

func lent(t *testing.T, dsn string) (bool, int) {
	t.Helper()
	ctx, stop := context.WithTimeout(t.Context(), time.Minute)
	defer stop()
	conn, err := pgx.Connect(ctx, dsn)
	if err != nil {
		t.Fatal(err)
	}
	defer conn.Close(context.WithoutCancel(ctx))
	dialled := 0
	got, err := dbconn.Lent(ctx, conn, func(ctx context.Context) (*pgx.Conn, error) {
		dialled++
		return pgx.ConnectConfig(ctx, conn.Config())
	})
	if err != nil {
		t.Fatal(err)
	}
	return got, dialled
}

func TestLentIsFalseForADirectConnection(t *testing.T) {
	t.Parallel()
	if got, dialled := lent(t, pgtest.New(t).DSN("worker")); got || dialled != 0 {
		t.Errorf("lent: %v, after %d more connections", got, dialled)
	}
}
