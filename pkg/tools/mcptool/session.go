package mcptool

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"log/slog"
	"sync"
	"sync/atomic"
	"time"

	"github.com/modelcontextprotocol/go-sdk/mcp"

	"github.com/leasehold/leasehold/internal/tool/secret"
	"github.com/leasehold/leasehold/pkg/tools"
	"github.com/leasehold/leasehold/pkg/tools/internal/httpclient"
	"github.com/leasehold/leasehold/pkg/tools/internal/verdict"
	"github.com/leasehold/leasehold/pkg/tools/sendonce"
)

// pool holds a process's servers. Tools with the same settings share one.
type pool struct {
	mu      sync.Mutex
	servers map[string]*shared // guarded by mu
}

// take returns the server for the settings s. The caller must release it.
func (p *pool) take(s Server, deps tools.Deps) (*shared, error) {
	perTenant := s.separatesTenants()
	key := fmt.Sprint(s.key(), perTenant)
	p.mu.Lock()
	defer p.mu.Unlock()
	it, ok := p.servers[key]
	if !ok {
		var err error
		if it, err = newShared(s, deps.Logger); err != nil {
			return nil, err
		}
		it.perTenant = perTenant
		it.pool, it.key, p.servers[key] = p, key, it
	}
	it.users++
	return it, nil
}

// key is the same for servers with the same settings.
func (s Server) key() string {
	raw, _ := json.Marshal(s) // strings and numbers always encode
	return string(raw)
}

// shared is one server and its sessions.
type shared struct {
	pool   *pool
	key    string
	server Server
	log    *slog.Logger
	known  *secret.Redactor
	client *httpclient.Client // nil for stdio
	users  int                // guarded by pool.mu

	perTenant bool // each tenant has its own slot

	mu     sync.Mutex
	slots  []*slot // guarded by mu; the least recently used is first
	closed bool    // guarded by mu

	// ending counts the goroutines that open or close sessions, and calls whose caller has stopped
	// waiting.
	ending sync.WaitGroup
}

func newShared(s Server, log *slog.Logger) (*shared, error) {
	it := &shared{server: s, log: log, known: &secret.Redactor{}}
	if s.URL != "" {
		var err error
		if it.client, err = httpclient.New(s.clientSettings(), it.known, sendonce.Options{}); err != nil {
			return nil, fmt.Errorf("server: %w", err)
		}
	}
	return it, nil
}

type session struct {
	*mcp.ClientSession

	opened       time.Time
	over         chan struct{} // closed once the session has ended
	broken       atomic.Bool   // the session must not be used for another call
	refusesPings atomic.Bool
	catalog      atomic.Pointer[catalog]
}

var errClosed = verdict.OwnError("the tool was closed")

// get returns the live session or opens one. A session is opened only before a call, never during
// one.
func (s *shared) get(ctx context.Context, sl *slot) (*session, error) {
	select {
	case sl.lock <- struct{}{}:
	case <-ctx.Done():
		return nil, fmt.Errorf("wait for a session: %w", ctx.Err())
	}
	if sl.closed {
		<-sl.lock
		return nil, errClosed
	}
	if it := sl.session; it != nil && it.usable() {
		<-sl.lock
		return it, nil
	}
	// The goroutine takes over the lock, so that no second session is opened meanwhile. The goroutine can outlive ctx
	// if the server neither responds nor exits.
	made := make(chan result, 1)
	s.ending.Go(func() {
		defer func() { <-sl.lock }()
		it, err := s.connect(ctx)
		sl.session = it
		made <- result{it, err}
	})
	select {
	case r := <-made:
		return r.session, r.err
	case <-ctx.Done():
		return nil, fmt.Errorf("open session: the server did not complete the handshake: %w", ctx.Err())
	}
}

type result struct {
	session *session
	err     error
}

func (it *session) usable() bool {
	select {
	case <-it.over:
		return false
	default:
		return !it.broken.Load()
	}
}

// connect opens a session.
func (s *shared) connect(ctx context.Context) (*session, error) {
	made, err := s.negotiate(ctx)
	if err != nil {
		return nil, verdict.BeforeRequest(fmt.Errorf("open session: %w", err))
	}
	it := &session{ClientSession: made, opened: time.Now(), over: make(chan struct{})}
	s.ending.Go(func() {
		defer close(it.over)
		_ = it.Wait()
		_ = it.Close() // also stops the server process, if any
	})
	return it, nil
}

// cancelGrace is how long a call may take to return after its deadline. In that time the SDK writes
// a cancellation notice, which the server may not read.
const cancelGrace = 200 * time.Millisecond

// call makes one call.
func (s *shared) call(ctx context.Context, it *session, params *mcp.CallToolParams) (*mcp.CallToolResult, error) {
	result, err := await(ctx, s, "call "+params.Name, func() (*mcp.CallToolResult, error) { return it.CallTool(ctx, params) })
	if hidden, ok := errors.AsType[hiddenError](err); ok {
		err = hidden.error
	}
	return result, err
}

// hiddenError has no Unwrap method, so the SDK cannot see which error it holds.
type hiddenError struct{ error }

// withoutResend is middleware that hides a call's error from the SDK, which would answer some errors with a second call.
// The transport would refuse that call, and its refusal would replace the server's response.
func withoutResend(next mcp.MethodHandler) mcp.MethodHandler {
	return func(ctx context.Context, method string, req mcp.Request) (mcp.Result, error) {
		result, err := next(ctx, method, req)
		if err != nil && method == methodCall {
			err = hiddenError{err}
		}
		return result, err
	}
}

// await runs a request. It returns at the response or the deadline, even if the SDK is still
// blocked.
func await[T any](ctx context.Context, s *shared, what string, request func() (T, error)) (none T, _ error) {
	type answer struct {
		result T
		err    error
	}
	done := make(chan answer, 1)
	s.ending.Go(func() {
		r, err := request()
		done <- answer{r, err}
	})
	select {
	case a := <-done:
		return a.result, a.err
	case <-ctx.Done():
	}
	wait := time.NewTimer(cancelGrace)
	defer wait.Stop()
	select {
	case a := <-done:
		return a.result, a.err
	case <-wait.C:
		return none, fmt.Errorf("%s: %w", what, ctx.Err())
	}
}

// drop closes a failed session in the background, so that the next call opens a new one.
func (s *shared) drop(it *session) {
	it.broken.Store(true)
	s.ending.Go(func() { _ = it.Close() })
}

// release closes the server when its last user releases it.
func (s *shared) release() {
	s.pool.mu.Lock()
	s.users--
	last := s.users == 0
	if last {
		delete(s.pool.servers, s.key)
	}
	s.pool.mu.Unlock()
	if !last {
		return
	}
	s.close()
}

// close closes the sessions and waits for all background goroutines.
func (s *shared) close() {
	s.mu.Lock()
	for _, sl := range s.slots {
		s.ending.Go(sl.close)
	}
	s.slots = nil
	s.closed = true
	s.mu.Unlock()
	s.ending.Wait()
	if s.client != nil {
		s.client.Close()
	}
}
