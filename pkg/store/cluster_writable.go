package store

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"sync"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgconn"
	"github.com/jackc/pgx/v5/pgxpool"

	"github.com/leasehold/leasehold/internal/db/dbconn"
)

const (
	// recheckInterval is the least time between two write probes, or two reconnections to a read-only server.
	recheckInterval = 5 * time.Second
	// storageFailureHold is how long CheckStorage keeps reporting a failed write, even if later writes succeed. A full
	// disk still accepts writes that fit into existing pages, so one success does not prove recovery.
	storageFailureHold = 2 * recheckInterval
)

// storageStatus remembers the server's last failure to store data.
type storageStatus struct {
	mu       sync.Mutex // guards the fields below
	failure  error
	failedAt time.Time
}

// isStorageFailure matches a full disk, an I/O error, and the stop before transaction ID wraparound.
func isStorageFailure(err *pgconn.PgError) bool {
	return err.Code == "53100" || err.Code == "58030" || (err.Code == "54000" && err.Routine == "GetNewTransactionId")
}

func (st *storageStatus) record(err *pgconn.PgError) {
	st.mu.Lock()
	defer st.mu.Unlock()
	st.failure, st.failedAt = err, localNow()
}

func (st *storageStatus) recentFailure() error {
	st.mu.Lock()
	defer st.mu.Unlock()
	if localNow().Sub(st.failedAt) >= storageFailureHold {
		return nil
	}
	return st.failure
}

// recheck allows an action once per recheckInterval.
type recheck struct {
	mu   sync.Mutex // guards last
	last time.Time
}

func (r *recheck) due() bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	if localNow().Sub(r.last) < recheckInterval {
		return false
	}
	r.last = localNow()
	return true
}

// replaceReadOnlySessions resets the pools, at most once per recheckInterval. A session stays read-only even after
// default_transaction_read_only is turned off for its database or login, so only a new session can write. onServerError
// also resets the pools after a refused write, but an idle process makes no writes.
func (s *Store) replaceReadOnlySessions() {
	if s.reconnect.due() {
		s.resetPools()
	}
}

func localNow() time.Time { return time.Now() } //nolint:forbidigo // measures local intervals, and is never compared with a database time

// These statements are the write probe of CheckStorage. The rows of storageProbeSQL exceed work_mem, so the server
// writes a temporary file of 70 kB in the database's tablespace. That needs new disk space, but no privilege, lock,
// transaction ID or WAL.
const (
	planStorageProbeSQL = `SELECT set_config('work_mem', '64kB', true), set_config('temp_tablespaces', '', true)`
	storageProbeSQL     = `SELECT count(*) FROM generate_series(1, 5000)`
)

// CheckStorage returns an error if the server has failed to store data within the last 10 s, as on
// a full disk. It considers all calls of this store, and a write probe that it makes at most every
// 5 s. It does not report an unreachable or read-only server; [Store.Contract] does.
func (s *Store) CheckStorage(ctx context.Context) error {
	if s.storageProbe.due() {
		var batch pgx.Batch
		batch.Queue(planStorageProbeSQL)
		batch.Queue(storageProbeSQL)
		_ = dbconn.With(ctx, s.pool, func(c *pgxpool.Conn) error {
			err := c.SendBatch(ctx, &batch).Close()
			// A cancelled probe (class 57) and one that exceeds temp_file_limit (53400) prove nothing.
			pg, refused := errors.AsType[*pgconn.PgError](err)
			if refused && pg.SeverityUnlocalized == "ERROR" && !strings.HasPrefix(pg.Code, "57") && pg.Code != "53400" {
				s.storage.record(pg)
			}
			return err
		})
	}
	if err := s.storage.recentFailure(); err != nil {
		return fmt.Errorf("the database cannot store data: %w", err)
	}
	return nil
}
