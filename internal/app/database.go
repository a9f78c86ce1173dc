package app

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"sync"
	"time"

	"github.com/leasehold/leasehold/internal/config"
	"github.com/leasehold/leasehold/internal/loops"
	"github.com/leasehold/leasehold/migrations"
	"github.com/leasehold/leasehold/pkg/backoff"
	"github.com/leasehold/leasehold/pkg/store"
)

// Backoff between connection attempts at start-up.
const (
	connectBase = 200 * time.Millisecond
	connectCap  = 5 * time.Second
)

var errNotTried = errors.New("still connecting to the database")

// database manages a process's store and reports its availability.
type database struct {
	cfg   config.Database
	role  config.Role
	log   *slog.Logger
	hooks storeHooks

	mu    sync.Mutex // guards store and err
	store *store.Store
	err   error // why store is nil
}

// storeHooks are the store's metrics callbacks. Either may be nil.
type storeHooks struct {
	// flushed is called for each batch of run writes that the store commits together.
	flushed func(writes int)
	// notified reports whether notifications arrive on a channel.
	notified func(channel string, heard bool)
}

func newDatabase(cfg config.Database, role config.Role, log *slog.Logger, hooks storeHooks) *database {
	return &database{cfg: cfg, role: role, log: log, hooks: hooks, err: errNotTried}
}

// connect retries until the database responds with a compatible schema, then returns the store.
// Pods often start before the database or its migration is ready. Exiting would only turn the wait
// into a crash loop with longer pauses.
func (d *database) connect(ctx context.Context) (*store.Store, error) {
	d.warnOfExposure(ctx)
	for attempt := 1; ; attempt++ {
		st, err := d.try(ctx)
		d.mu.Lock()
		d.store, d.err = st, err
		d.mu.Unlock()
		if err == nil {
			return st, nil
		}
		if ctx.Err() != nil {
			return nil, ctx.Err()
		}
		// Retrying cannot fix a wrong configuration or an outdated program.
		if errors.Is(err, store.ErrExecMode) || errors.Is(err, migrations.ErrProgramOld) {
			return nil, invalid{err}
		}
		pause := backoff.Delay(connectBase, connectCap, attempt)
		if loops.ShouldLog(attempt) {
			d.log.WarnContext(ctx, "database is not ready", "error", err, "attempt", attempt)
		}
		if !loops.Sleep(ctx, pause) {
			return nil, ctx.Err()
		}
	}
}

func (d *database) try(ctx context.Context) (*store.Store, error) {
	ctx, cancel := context.WithTimeout(ctx, d.cfg.ConnectTimeout)
	defer cancel()
	// Reread the DSN on each attempt, in case a wrong secret has been corrected.
	dsn, err := d.cfg.ResolveDSN(d.role)
	if err != nil {
		return nil, err
	}
	state, err := migrations.Status(ctx, dsn.Reveal())
	if err != nil {
		return nil, fmt.Errorf("read schema version: %w", err)
	}
	// A newer database accepts programs down to its minimum protocol, which allows rolling
	// upgrades.
	if err := state.Serves(); err != nil {
		return nil, fmt.Errorf("version %s: %w", Build(d.role).Version, err)
	}
	return store.Open(ctx, store.Config{
		DSN:        dsn.Reveal(),
		MaxConns:   int32(d.cfg.MaxConns),
		AppName:    SessionName(string(d.role)),
		Logger:     d.log,
		ReloadDSN:  ReloadDSN(d.cfg, d.role),
		Flushed:    d.hooks.flushed,
		HintsHeard: d.hooks.notified,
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

// gateOpen returns an error if the gate is closed.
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

// current returns the store, or the reason why it is unavailable.
func (d *database) current() (*store.Store, error) {
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.err != nil {
		return nil, d.err
	}
	return d.store, nil
}

func (d *database) close() {
	d.mu.Lock()
	st := d.store
	d.store, d.err = nil, errors.New("closed")
	d.mu.Unlock()
	st.Close()
}
