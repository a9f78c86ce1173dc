//go:build ci

package store_test

import (
	"context"
	"errors"
	"log/slog"
	"strings"
	"testing"

	"github.com/leasehold/leasehold/internal/testutil/pgtest"
	"github.com/leasehold/leasehold/pkg/protocol"
	"github.com/leasehold/leasehold/pkg/store"
)

func TestEveryCallWorksThroughATransactionPooler(t *testing.T) {
	t.Parallel()
	for _, mode := range []string{"cache_describe", "exec", "simple_protocol"} {
		t.Run(mode, func(t *testing.T) {
			t.Parallel()
			b := setupWithoutStores(t, pgtest.New(t))
			withDSN(t, b, pgtest.NewPooler(t, b.db, mode).DSN).exerciseAllCalls()
		})
	}
}

// Behind a pooler, a prepared statement may be missing from the next backend, or may already exist
// there. The resulting errors would be intermittent.
func TestAnExecModeThatNeedsASessionIsRefusedBehindATransactionPooler(t *testing.T) {
	t.Parallel()
	b := setupWithoutStores(t, pgtest.New(t))
	for _, mode := range []string{"", "cache_statement", "describe_exec"} {
		dsn := pgtest.NewPooler(t, b.db, mode).DSN("worker")
		for range 2 { // the second attempt meets the statements that the first left behind
			st, err := store.Open(b.ctx, store.Config{DSN: dsn})
			if !errors.Is(err, store.ErrExecMode) || !errors.Is(err, protocol.ErrInvalid) ||
				!strings.Contains(err.Error(), "?default_query_exec_mode=exec") {
				t.Errorf("mode %q: %v", mode, err)
			}
			if err == nil {
				st.Close()
			}
		}
	}
}

func TestListenReportsThatAPoolerDropsNotifications(t *testing.T) {
	t.Parallel()
	type report struct {
		channel string
		heard   bool
	}
	listen := func(t *testing.T, b *bundle, dsn string) (report, string, error) {
		t.Helper()
		var log strings.Builder
		reports := make(chan report, 4)
		st, err := store.Open(b.ctx, store.Config{
			DSN: dsn, HintsHeard: func(channel string, heard bool) { reports <- report{channel, heard} },
			Logger: slog.New(slog.NewTextHandler(&log, nil)),
		})
		if err != nil {
			t.Fatal(err)
		}
		defer st.Close()
		ctx, stop := context.WithCancel(b.ctx)
		defer stop()
		for range 2 {
			err = st.Listen(ctx, store.ChannelRuns, func(store.Hint) { stop() })
		}
		return <-reports, log.String(), err
	}
	t.Run("direct", func(t *testing.T) {
		t.Parallel()
		b := setupWithoutStores(t, pgtest.New(t))
		got, log, err := listen(t, b, b.db.DSN("worker"))
		if got != (report{store.ChannelRuns, true}) || err != nil || strings.Contains(log, "hints") {
			t.Errorf("told %+v, logged %q, %v", got, log, err)
		}
	})
	for _, size := range []string{"1", "10"} {
		t.Run("a pooler with "+size, func(t *testing.T) {
			t.Parallel()
			b := setupWithoutStores(t, pgtest.New(t))
			p := pgtest.NewPooler(t, b.db, "exec", pgtest.PoolerSetting("default_pool_size = "+size))
			got, log, err := listen(t, b, p.DSN("worker"))
			if got != (report{store.ChannelRuns, false}) || !errors.Is(err, store.ErrNoHints) ||
				strings.Count(log, "LISTEN is unavailable") != 1 {
				t.Errorf("told %+v, logged %q, %v", got, log, err)
			}
		})
	}
}

// A backend that still listens would send its notifications to the pooler, which logs a warning for each.
func TestListenLeavesNoSubscriptionBehindAPooler(t *testing.T) {
	t.Parallel()
	b := setupWithoutStores(t, pgtest.New(t))
	dsn := pgtest.NewPooler(t, b.db, "exec", pgtest.PoolerSetting("default_pool_size = 1")).DSN("worker")
	st := b.open("worker", func(c *store.Config) { c.DSN = dsn })
	if err := st.Listen(b.ctx, store.ChannelRuns, func(store.Hint) {}); !errors.Is(err, store.ErrNoHints) {
		t.Errorf("Listen = %v", err)
	}
	var channels []string
	err := st.Pool().QueryRow(b.ctx, `SELECT ARRAY(SELECT pg_listening_channels())`).Scan(&channels)
	if err != nil || len(channels) > 0 {
		t.Errorf("the pooler's only backend listens on %q, %v", channels, err)
	}
}
