package sendonce_test

import (
	"bytes"
	"context"
	"errors"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"net/http/httptrace"
	"sync/atomic"
	"testing"
	"time"

	"github.com/leasehold/leasehold/pkg/tools/sendonce"
)

// sendLate simulates a process that freezes between its last check and its first byte. It blocks
// while the request is being encoded, until the deadline has passed. On a busy machine the deadline
// can pass before that, during a handshake, so it then tries again with a longer one.
func sendLate(t *testing.T, c *sendonce.Client, req sendonce.Request) sendonce.Exchange {
	t.Helper()
	for timeout := 500 * time.Millisecond; ; timeout *= 2 {
		ctx := within(t, timeout)
		var paused atomic.Bool
		x := c.Do(httptrace.WithClientTrace(ctx, &httptrace.ClientTrace{
			WroteHeaderField: func(string, []string) {
				paused.Store(true)
				<-ctx.Done()
			},
		}), req)
		if paused.Load() {
			return x
		}
		mustNotBeSent(t, x)
		if timeout > limit {
			t.Fatalf("the request was never encoded: %v", x.Err)
		}
	}
}

func TestProcessResumedAfterDeadlineSendsNothing(t *testing.T) {
	t.Parallel()
	for _, tc := range []struct {
		name string
		opts sendonce.Options
		warm bool
	}{
		{"new connection", sendonce.Options{}, false},
		{"warm connection", sendonce.Options{Idle: time.Minute}, true},
	} {
		t.Run(tc.name, func(t *testing.T) {
			t.Parallel()
			r := listen(t, answers(func(int, *http.Request) string { return okAnswer }))
			c := client(t, tc.opts)
			if tc.warm {
				mustSucceed(t, c.Do(within(t, limit), post(r.url("/"), "{}")))
			}
			before := len(r.received())

			x := sendLate(t, c, post(r.url("/"), "{}"))
			mustNotBeSent(t, x)
			if x.Reused != tc.warm {
				t.Errorf("reused %t: this test proves nothing", x.Reused)
			}
			if !errors.Is(x.Err, context.DeadlineExceeded) {
				t.Errorf("error %v does not say that it was too late", x.Err)
			}
			mustSucceed(t, c.Do(within(t, limit), post(r.url("/after"), "")))
			if got := r.received()[before:]; !bytes.HasPrefix(got, []byte("POST /after ")) {
				t.Errorf("the server received %q", got)
			}
		})
	}
}

func TestProcessResumedAfterDeadlineSendsNothingOverHTTP2(t *testing.T) {
	t.Parallel()
	r := listen(t, streams(func(_ int, c net.Conn, stream uint32) bool { return ok(c, stream) }))
	c := client(t, sendonce.Options{Idle: time.Minute, HTTP2: true})
	mustSucceed(t, c.Do(within(t, limit), post(r.url("/"), "{}")))

	mustNotBeSent(t, sendLate(t, c, post(r.url("/"), "{}")))
	mustSucceed(t, c.Do(within(t, limit), post(r.url("/"), "{}")))
	if r.seen() != 2 {
		t.Errorf("the server saw %d requests, want 2", r.seen())
	}
}

func TestDeadlineIsCheckedBelowTLS(t *testing.T) {
	t.Parallel()
	var seen atomic.Int32
	srv := httptest.NewTLSServer(http.HandlerFunc(func(http.ResponseWriter, *http.Request) { seen.Add(1) }))
	t.Cleanup(srv.Close)
	c := client(t, sendonce.Options{TLS: srv.Client().Transport.(*http.Transport).TLSClientConfig})
	u := mustParse(t, srv.URL)

	mustNotBeSent(t, sendLate(t, c, post(u, "{}")))
	mustSucceed(t, c.Do(within(t, limit), post(u, "{}")))
	if seen.Load() != 1 {
		t.Errorf("the server saw %d requests, want 1", seen.Load())
	}
}

// asleep simulates a context after system suspend. Its timers have not fired, but Err reports the
// deadline from its nth call on.
type asleep struct {
	context.Context
	questions atomic.Int32
	over      int32
}

func (a *asleep) Err() error {
	if a.questions.Add(1) >= a.over {
		return context.DeadlineExceeded
	}
	return a.Context.Err()
}

func TestOriginalContextIsCheckedBeforeFirstByte(t *testing.T) {
	t.Parallel()
	// Count the calls of Err until the request arrives. The last one is made by the write itself.
	counter := &asleep{Context: within(t, limit), over: 1 << 30}
	var asked atomic.Int32
	r := listen(t, answers(func(int, *http.Request) string {
		asked.Store(counter.questions.Load())
		return okAnswer
	}))
	c := client(t, sendonce.Options{})
	mustSucceed(t, c.Do(counter, sendonce.Request{Method: http.MethodPost, URL: r.url("/"), Timeout: limit}))
	before := len(r.received())

	late := &asleep{Context: within(t, limit), over: asked.Load()}
	x := c.Do(late, sendonce.Request{Method: http.MethodPost, URL: r.url("/"), Timeout: limit})
	mustNotBeSent(t, x)
	until(t, "the second connection arrives", func() bool { return r.connections() == 2 })
	if got := r.received()[before:]; len(got) != 0 {
		t.Errorf("the server received %q", got)
	}
}

func TestCancelledCallIsSentOnlyAfterFirstByte(t *testing.T) {
	t.Parallel()
	arrived := make(chan struct{})
	r := listen(t, func(r *remote, c net.Conn) {
		answers(func(int, *http.Request) string {
			close(arrived)
			_, _ = io.ReadAll(c)
			return ""
		})(r, c)
	})
	c := client(t, sendonce.Options{})

	ctx, cancel := context.WithCancel(within(t, limit))
	cancel()
	mustNotBeSent(t, c.Do(ctx, post(r.url("/"), "{}")))
	if r.connections() != 0 {
		t.Error("it connected although nobody wanted it to")
	}

	ctx, cancel = context.WithCancel(within(t, limit))
	go func() { <-arrived; cancel() }()
	mustBeInDoubt(t, c.Do(ctx, post(r.url("/"), "{}")))
	if r.seen() != 1 {
		t.Errorf("the server saw %d requests, want 1", r.seen())
	}
}

// A server acts when a request's last byte arrives. A request that the deadline interrupts must
// stay incomplete, even if the server keeps reading.
func TestRequestInterruptedByDeadlineStaysIncomplete(t *testing.T) {
	t.Parallel()
	readOn := make(chan struct{})
	finished := make(chan error, 1)
	r := listen(t, func(_ *remote, c net.Conn) {
		<-readOn
		_, err := io.Copy(io.Discard, c)
		finished <- err
	})
	body := bytes.Repeat([]byte("x"), 8<<20)
	c := client(t, sendonce.Options{})
	x := c.Do(within(t, 200*time.Millisecond), sendonce.Request{Method: http.MethodPost, URL: r.url("/"), Body: body})
	mustBeInDoubt(t, x)
	close(readOn)
	if err := <-finished; err == nil {
		t.Error("the server was told a proper end of the request instead of a reset")
	}
	if got := len(r.received()); got >= len(body) {
		t.Errorf("the server received %d bytes, all of it", got)
	}
}
