package app

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"sync"
	"time"

	"github.com/leasehold/leasehold/internal/config"
	"github.com/leasehold/leasehold/migrations"
	"github.com/leasehold/leasehold/pkg/backoff"
	"github.com/leasehold/leasehold/pkg/store"
)

// Pauses between attempts to reach the database at start.
const (
	connectBase = 200 * time.Millisecond
	connectCap  = 5 * time.Second
)

var errNotTried = errors.New("still connecting to the database")

// database is the way to the database of one process.
type database struct {
	cfg  config.Database
	role config.Role
	log  *slog.Logger
	told told

	mu      sync.Mutex // guards store and trouble
	store   *store.Store
	trouble error // why there is no store
}

// told is what hears of a store's doings; nil: nobody does.
type told struct {
	// flushed: each shared call of protected writes.
	flushed func(writes int)
	// hints: whether a channel carries any.
	hints func(channel string, heard bool)
}

func newDatabase(cfg config.Database, role config.Role, log *slog.Logger, told told) *database {
	return &database{cfg: cfg, role: role, log: log, told: told, trouble: errNotTried}
}

// connect returns the store once the database answers with a schema that this
// program fits, however long that takes. Pods start before their database and
// before its migration has ended; ending the process would only turn the wait
// into a crash loop with longer pauses.
func (d *database) connect(ctx context.Context) (*store.Store, error) {
	d.warnOfExposure(ctx)
	for attempt := 1; ; attempt++ {
		st, err := d.try(ctx)
		d.mu.Lock()
		d.store, d.trouble = st, err
		d.mu.Unlock()
		if err == nil {
			return st, nil
		}
		if ctx.Err() != nil {
			return nil, ctx.Err()
		}
		// Only another configuration helps, or another program.
		if errors.Is(err, store.ErrExecMode) || errors.Is(err, migrations.ErrProgramOld) {
			return nil, invalid{err}
		}
		pause := backoff.Delay(connectBase, connectCap, attempt)
		if attempt&(attempt-1) == 0 { // The 1st, 2nd, 4th, 8th time.
			d.log.WarnContext(ctx, "database is not ready", "error", err, "attempt", attempt)
		}
		timer := time.NewTimer(pause)
		select {
		case <-ctx.Done():
			timer.Stop()
			return nil, ctx.Err()
		case <-timer.C:
		}
	}
}

func (d *database) try(ctx context.Context) (*store.Store, error) {
	ctx, cancel := context.WithTimeout(ctx, d.cfg.ConnectTimeout)
	defer cancel()
	// Read again each time: a secret that was wrong may have been corrected.
	dsn, err := d.cfg.ResolveDSN(d.role)
	if err != nil {
		return nil, err
	}
	state, err := migrations.Status(ctx, dsn.Reveal())
	if err != nil {
		return nil, fmt.Errorf("read schema version: %w", err)
	}
	// Newer functions serve older programs too, down to their minimum: it is how a
	// release is rolled out.
	if err := state.Serves(); err != nil {
		return nil, fmt.Errorf("version %s: %w", Build(d.role).Version, err)
	}
	return store.Open(ctx, store.Config{
		DSN:        dsn.Reveal(),
		MaxConns:   int32(d.cfg.MaxConns),
		AppName:    SessionName(string(d.role)),
		Logger:     d.log,
		ReloadDSN:  ReloadDSN(d.cfg, d.role),
		Flushed:    d.told.flushed,
		HintsHeard: d.told.hints,
	})
}

// ReloadDSN returns a function that reads the role's current DSN, so that a rotated secret
// needs no restart.
func ReloadDSN(cfg config.Database, role config.Role) func() (string, error) {
	return func() (string, error) {
		dsn, err := cfg.ResolveDSN(role)
		return dsn.Reveal(), err
	}
}

// ready reports why the database cannot be used, or nil.
func (d *database) ready(ctx context.Context) error {
	_, err := d.gateState(ctx)
	return err
}

// gateOpen reports a closed gate.
func (d *database) gateOpen(ctx context.Context) error {
	state, err := d.gateState(ctx)
	if err == nil && state == "closed" {
		err = errors.New("the database gate is closed: writes are blocked until it is reopened")
	}
	return err
}

func (d *database) gateState(ctx context.Context) (string, error) {
	st, err := d.current()
	if err != nil {
		return "", err
	}
	return st.GateState(ctx)
}

// current is the store, or why there is none.
func (d *database) current() (*store.Store, error) {
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.trouble != nil {
		return nil, d.trouble
	}
	return d.store, nil
}

func (d *database) close() {
	d.mu.Lock()
	st := d.store
	d.store, d.trouble = nil, errors.New("closed")
	d.mu.Unlock()
	st.Close()
}
