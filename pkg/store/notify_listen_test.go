package store_test

import (
	"context"
	"io"
	"net"
	"net/url"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/leasehold/leasehold/internal/testutil/pgtest"
	"github.com/leasehold/leasehold/pkg/store"
)

// relay is a TCP proxy that can simulate a dropped NAT entry. It then discards all data in both
// directions and sends no FIN.
type relay struct {
	net.Listener
	target string
	forgot chan struct{} // closed to drop the entry
	work   sync.WaitGroup

	mu     sync.Mutex // guards the fields below
	closed bool
	conns  []net.Conn
}

// through starts a relay and returns a DSN that connects through it.
func through(t *testing.T, dsn string) (*relay, string) {
	t.Helper()
	u, err := url.Parse(dsn)
	if err != nil {
		t.Fatal(err)
	}
	var lc net.ListenConfig
	l, err := lc.Listen(t.Context(), "tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	r := &relay{Listener: l, target: u.Host, forgot: make(chan struct{})}
	r.work.Go(func() {
		for {
			client, err := l.Accept()
			if err != nil {
				return
			}
			server, err := net.Dial("tcp", r.target)
			if err != nil || !r.keep(client, server) {
				_ = client.Close()
				continue
			}
			r.work.Go(func() { r.pass(client, server) })
			r.work.Go(func() { r.pass(server, client) })
		}
	})
	t.Cleanup(func() {
		_ = l.Close()
		r.mu.Lock()
		r.closed = true
		for _, c := range r.conns {
			_ = c.Close()
		}
		r.mu.Unlock()
		r.work.Wait()
	})
	u.Host = l.Addr().String()
	return r, u.String()
}

func (r *relay) keep(conns ...net.Conn) bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.conns = append(r.conns, conns...)
	return !r.closed
}

func (r *relay) pass(from, to net.Conn) {
	buf := make([]byte, 4096)
	for {
		n, err := from.Read(buf)
		select {
		case <-r.forgot:
			_, _ = io.Copy(io.Discard, from)
			return
		default:
		}
		if _, errTo := to.Write(buf[:n]); err != nil || errTo != nil {
			_ = to.Close()
			return
		}
	}
}

// A NAT or proxy can drop an idle connection without a FIN (timgit/pg-boss#850). The listener must
// detect that, but must keep a connection that is merely idle.
func TestListenDetectsSilentlyDroppedConnection(t *testing.T) {
	t.Parallel()
	pgtest.UseFresh(t)
	b := setup(t)
	nat, dsn := through(t, b.db.DSN("worker"))
	st := b.open("worker", func(c *store.Config) { c.DSN, c.AppName = dsn, "forgotten" })
	st.ProbeListeners(50 * time.Millisecond)
	heard, ended := make(chan store.Hint, 10), make(chan error, 1)
	go func() { ended <- st.Listen(b.ctx, store.ChannelRuns, func(h store.Hint) { heard <- h }) }()
	limit := time.After(time.Minute)
	hear := func() {
		t.Helper()
		select {
		case <-heard:
		case err := <-ended:
			t.Fatalf("Listen ended early: %v", err)
		case <-limit:
			t.Fatal("no notification arrived")
		}
	}
	hear() // the listener is ready
	b.until("the listener has been pinged", func() bool {
		return b.text(`SELECT count(*)::text FROM pg_stat_activity WHERE application_name = 'forgotten' AND query = '-- ping'`) == "1"
	})
	b.text(`SELECT pg_notify($1, '')::text`, store.ChannelRuns)
	hear()

	close(nat.forgot)
	select {
	case err := <-ended:
		if err == nil {
			t.Error("Listen returned nil")
		}
	case <-limit:
		t.Error("Listen did not detect the dropped connection")
	}
}

func TestListenersShareOneConnection(t *testing.T) {
	t.Parallel()
	pgtest.UseFresh(t)
	b := setup(t)
	st := b.open("worker", func(c *store.Config) { c.AppName = "shared" })
	var (
		calls         sync.WaitGroup
		runs, results atomic.Int32 // notifications with a payload
		ready         atomic.Int32
	)
	t.Cleanup(calls.Wait) // after the end of t.Context, so that a failure cannot hang
	listen := func(channel string, named *atomic.Int32) (stop func()) {
		ctx, stop := context.WithCancel(t.Context())
		before := ready.Load()
		calls.Go(func() {
			b.noError(st.Listen(ctx, channel, func(h store.Hint) {
				ready.Add(1)
				if !h.Any() {
					named.Add(1)
				}
			}))
		})
		b.until("the listener is ready", func() bool { return ready.Load() > before })
		return stop
	}
	connections := func(want string) {
		b.until(want+" connection(s) listen", func() bool {
			return b.text(`SELECT count(*)::text FROM pg_stat_activity WHERE application_name = 'shared' AND query ~ 'LISTEN'`) == want
		})
	}
	stopRuns := listen(store.ChannelRuns, &runs)
	stopResults := listen(store.ChannelResults, &results)
	defer stopResults()
	connections("1")
	b.text(`SELECT pg_notify($1, 'x')::text`, store.ChannelRuns)
	b.until("the first channel is served", func() bool { return runs.Load() == 1 })
	stopRuns()
	b.text(`SELECT pg_notify($1, 'x')::text`, store.ChannelResults)
	b.until("the second channel outlives the first", func() bool { return results.Load() > 0 })
	if runs.Load() != 1 || results.Load() != 1 {
		t.Errorf("%d notifications of runs and %d of results, want one each", runs.Load(), results.Load())
	}
	stopResults()
	connections("0")
}
