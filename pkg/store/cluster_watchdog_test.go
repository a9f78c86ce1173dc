package store_test

import (
	"context"
	"encoding/json"
	"io"
	"net"
	"net/url"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/leasehold/leasehold/internal/testutil/pgtest"
	"github.com/leasehold/leasehold/pkg/store"
)

// PostgreSQL delivers a notification in a transaction that carries the time of the session's last
// statement. For that moment, a healthy listener looks as if it had been in a transaction since its
// LISTEN.
func TestWatchdogDoesNotTerminateListeners(t *testing.T) {
	t.Parallel()
	pgtest.UseFresh(t)
	b := setup(t)
	ctx, stop := context.WithCancel(b.ctx)
	var work sync.WaitGroup
	conn := b.db.Conn(t, "worker")
	listeners := make([]*store.Store, 4)
	for i := range listeners {
		listeners[i] = b.open("worker", nil)
	}
	t.Cleanup(func() { stop(); work.Wait() }) // before the connections are closed
	for _, w := range listeners {
		work.Go(func() { _ = w.Listen(ctx, store.ChannelRuns, func(store.Hint) {}) })
	}
	b.until("the listeners have been silent for long enough", func() bool {
		return b.text(`SELECT count(*)::text FROM pg_stat_activity WHERE datname = current_database() AND query ~ '^LISTEN .leasehold_runs'
			AND query_start < clock_timestamp() - interval '100 ms'`) == "4"
	})
	work.Go(func() {
		for ctx.Err() == nil {
			_, _ = conn.Exec(ctx, `SELECT pg_notify($1, '')`, store.ChannelRuns)
		}
	})
	for began := time.Now(); time.Since(began) < 3*time.Second; {
		if n, err := b.reconciler.TerminateStuck(b.ctx, 50*time.Millisecond); err != nil || n != 0 {
			t.Fatalf("the watchdog ended %d listeners, %v", n, err)
		}
	}
}

// stallingDSN returns a role's DSN with a relay in between. After a connection has received a megabyte, the relay stops
// reading from the server until resume is called.
func (b *bundle) stallingDSN(role string) (dsn string, resume func()) {
	b.t.Helper()
	address, err := url.Parse(b.db.DSN(role))
	b.noError(err)
	listener, err := new(net.ListenConfig).Listen(b.ctx, "tcp", "127.0.0.1:0")
	b.noError(err)
	stalled, resume := context.WithCancel(b.ctx)
	var relays sync.WaitGroup
	b.t.Cleanup(func() { resume(); _ = listener.Close(); relays.Wait() })
	target := address.Host
	relays.Go(func() {
		for client, err := listener.Accept(); err == nil; client, err = listener.Accept() {
			server, err := new(net.Dialer).DialContext(b.ctx, "tcp", target)
			if err != nil {
				_ = client.Close()
				continue
			}
			_ = server.(*net.TCPConn).SetReadBuffer(256 << 10) // the kernel must not take the rest
			relays.Go(func() { _, _ = io.Copy(server, client); _ = server.Close() })
			relays.Go(func() {
				if _, err := io.CopyN(client, server, 1<<20); err == nil {
					<-stalled.Done()
					_, _ = io.Copy(client, server)
				}
				_ = client.Close()
			})
		}
	})
	address.Host = listener.Addr().String()
	return address.String(), resume
}

const waitsForClientSQL = `SELECT count(*)::text FROM pg_stat_activity
  WHERE datname = current_database() AND wait_event = 'ClientWrite' AND xact_start < clock_timestamp() - interval '100 ms'`

func TestWatchdogLetsAWorkerReadALargeInputSlowly(t *testing.T) {
	t.Parallel()
	pgtest.UseFresh(t)
	b := setup(t)
	input := json.RawMessage(`"` + strings.Repeat("x", 12<<20) + `"`)
	h := b.acquire(b.task(func(task *store.NewTask) { task.Input = input }), ttl)
	dsn, resume := b.stallingDSN("worker")
	worker := b.open("worker", func(c *store.Config) { c.DSN, c.AppName = dsn, "leasehold worker" })
	read := make(chan error, 1)
	go func() {
		_, err := worker.ReadRun(b.ctx, h.lease)
		read <- err
	}()
	b.until("the server waits for the worker", func() bool { return b.text(waitsForClientSQL) == "1" })
	ended, err := b.reconciler.TerminateStuck(b.ctx, 50*time.Millisecond)
	resume()
	if readErr := <-read; err != nil || ended != 0 || readErr != nil {
		t.Errorf("the watchdog ended %d sessions (%v), and the read returned %v", ended, err, readErr)
	}
}

func TestWatchdogEndsAStalledClientThatHoldsALock(t *testing.T) {
	t.Parallel()
	pgtest.UseFresh(t)
	for name, lock := range map[string]string{
		"row":      `leasehold.acquire_lease($1, gen_random_uuid()::text, 60000, 'stalled', 1000, 6)`,
		"advisory": `pg_advisory_xact_lock_shared(hashtext($1))`,
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			b := setup(t)
			run := b.task(nil).String()
			dsn, resume := b.stallingDSN("worker")
			worker := b.open("worker", func(c *store.Config) { c.DSN, c.AppName = dsn, "leasehold worker" })
			called := make(chan error, 1)
			go func() {
				_, err := worker.Pool().Exec(b.ctx, `SELECT repeat('x', 12000000) FROM `+lock, run)
				called <- err
			}()
			b.until("the server waits for the worker", func() bool { return b.text(waitsForClientSQL) == "1" })
			ended, err := b.reconciler.TerminateStuck(b.ctx, 50*time.Millisecond)
			resume()
			<-called
			if err != nil || ended != 1 {
				t.Errorf("the watchdog ended %d sessions: %v", ended, err)
			}
		})
	}
}
