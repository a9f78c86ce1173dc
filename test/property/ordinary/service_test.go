//go:build suite

package ordinary_test

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"net"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/leasehold/leasehold/test/lab"
)

const (
	// noResponse is the status of a request whose connection is cut.
	noResponse = -1
	// hung is the status of a request whose connection stays open without a response.
	hung = -2
)

// faults is the condition of a service. The zero value is healthy.
type faults struct {
	// recordStatus is the response to an invalid or bad record.
	recordStatus int
	// outageStatus is a gateway's response to all calls and queries. It still forwards every fifth call.
	outageStatus int
	throttled    bool
	// loseNext executes the next call and drops its response.
	loseNext bool
	// hangs is the number of further calls that never get a response. Every other one is executed.
	hangs int
	// lateBy makes a gateway answer each call with 504 at once, while the service executes it this much later.
	lateBy  time.Duration
	latency time.Duration
}

// request is a call in a service's log.
type request struct {
	ref    string
	at     time.Time
	status int
	effect bool
	// ambiguous means that no client could have avoided this response, or told from it whether there was an effect.
	ambiguous bool
	// stale means that the client wrote on a long idle connection, or used a token that had been refused.
	stale bool
}

// service is the API of testdata/records.yaml, with a token endpoint, a search and an MCP endpoint.
type service struct {
	url     string
	profile profile

	mu     sync.Mutex // guards all below
	faults faults
	log    []request
	// keys and operations hold the identifiers of the effects.
	keys, operations map[string]bool
	// valid holds the live tokens and MCP sessions. Others get revokedStatus, and enter refused.
	valid, refused map[string]bool
	issued         int
	revokedStatus  int
	// closedAt is when all open connections were last closed.
	closedAt time.Time
}

// openedAtKey is the context key of the time at which a connection was accepted.
type openedAtKey struct{}

func newService(t lab.T, p profile) *service {
	s := &service{
		profile: p, revokedStatus: http.StatusBadRequest,
		keys: map[string]bool{}, operations: map[string]bool{}, valid: map[string]bool{}, refused: map[string]bool{},
	}
	mux := http.NewServeMux()
	mux.HandleFunc("/record", s.serveCall)
	mux.HandleFunc("GET /search", s.serveSearch)
	mux.HandleFunc("POST /token", s.serveToken)
	mux.HandleFunc("POST /mcp", s.serveMCP)
	server := httptest.NewUnstartedServer(mux)
	server.Config.ConnContext = func(ctx context.Context, _ net.Conn) context.Context {
		return context.WithValue(ctx, openedAtKey{}, time.Now())
	}
	server.Start()
	t.Cleanup(server.Close)
	s.url = server.URL
	return s
}

func (s *service) set(f faults) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.faults = f
}

// closeConnections makes the client lose the race with an idle timeout every time: it learns that
// a connection is closed only after it has written to it.
func (s *service) closeConnections() {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.closedAt = time.Now()
}

// revoke ends all tokens and MCP sessions.
func (s *service) revoke(status int) {
	s.mu.Lock()
	defer s.mu.Unlock()
	clear(s.valid)
	s.revokedStatus = status
}

func (s *service) requests() []request {
	s.mu.Lock()
	defer s.mu.Unlock()
	return slices.Clone(s.log)
}

func (s *service) wasCalled() bool { return len(s.requests()) > 0 }

// logStalled records calls that are stuck in a frozen replica. Their sender cannot tell whether they reached the service.
func (s *service) logStalled(refs []string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, ref := range refs {
		s.log = append(s.log, request{ref: ref, at: time.Now(), status: hung, ambiguous: true})
	}
}

// newToken returns a token for a client that does not use the token endpoint.
func (s *service) newToken() string {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.issue()
}

// issue returns a new token or session ID. The caller holds mu.
func (s *service) issue() string {
	s.issued++
	id := fmt.Sprint("credential-", s.issued)
	s.valid[id] = true
	return id
}

func (s *service) serveToken(w http.ResponseWriter, _ *http.Request) {
	s.mu.Lock()
	defer s.mu.Unlock()
	respond(w, http.StatusOK, fmt.Sprintf(`{"access_token": %q, "token_type": "Bearer", "expires_in": 3600}`, s.issue()))
}

func (s *service) serveSearch(w http.ResponseWriter, r *http.Request) {
	s.mu.Lock()
	defer s.mu.Unlock()
	body := `{"data": []}`
	if s.operations[r.URL.Query().Get("reference")] {
		body = `{"data": [{"id": 1}]}`
	}
	respond(w, cmp.Or(s.faults.outageStatus, http.StatusOK), body)
}

func (s *service) serveCall(w http.ResponseWriter, r *http.Request) {
	var body struct{ Ref string }
	_ = json.NewDecoder(r.Body).Decode(&body) // a read has none
	s.mu.Lock()
	entry := s.handle(r, cmp.Or(body.Ref, r.URL.Query().Get("ref")))
	s.log = append(s.log, entry)
	latency := s.faults.latency
	s.mu.Unlock()
	if entry.status == hung {
		<-r.Context().Done()
		return
	}
	select {
	case <-time.After(latency):
		respond(w, entry.status, `{"id": 1}`)
	case <-r.Context().Done():
	}
}

// handle decides a call's effect and response. The caller holds mu.
func (s *service) handle(r *http.Request, ref string) request {
	entry := request{ref: ref, at: time.Now(), status: http.StatusOK}
	token := strings.TrimPrefix(r.Header.Get("Authorization"), "Bearer ")
	switch {
	case r.Context().Value(openedAtKey{}).(time.Time).Before(s.closedAt):
		entry.status = noResponse
		entry.stale = !s.profile.readOnly
	case !s.valid[token]:
		entry.status = s.revokedStatus
		entry.stale = s.refused[token]
		s.refused[token] = true
	case s.faults.throttled:
		entry.status = http.StatusTooManyRequests
	case s.faults.outageStatus != 0:
		entry.status = s.faults.outageStatus
		entry.ambiguous = true
		entry.effect = len(s.log)%5 == 0 && s.execute(r)
	case contentOf(ref) == invalid, contentOf(ref) == bad:
		entry.status = s.faults.recordStatus
		entry.ambiguous = contentOf(ref) == bad
	case contentOf(ref) == odd:
		entry.ambiguous = true
		entry.effect = s.execute(r)
	case s.faults.hangs > 0:
		s.faults.hangs--
		entry.status = hung
		entry.ambiguous = true
		entry.effect = s.faults.hangs%2 == 0 && s.execute(r)
	case s.faults.lateBy > 0:
		entry.status = http.StatusGatewayTimeout
		entry.ambiguous = true
		entry.effect = true
		s.executeLate(r.Header.Get("X-Operation-Id"))
	case s.faults.loseNext:
		s.faults.loseNext = false
		entry.status = noResponse
		entry.ambiguous = true
		entry.effect = s.execute(r)
	default:
		entry.effect = s.execute(r)
	}
	return entry
}

// execute reports whether a call has a new effect. The caller holds mu.
func (s *service) execute(r *http.Request) bool {
	key := cmp.Or(r.Header.Get("Idempotency-Key"), r.URL.Query().Get("name"))
	if s.profile.readOnly || s.profile.deduplicates && s.keys[key] {
		return false
	}
	s.keys[key] = true
	s.operations[r.Header.Get("X-Operation-Id")] = true
	return true
}

// executeLate lets a search find an effect once the service has finished its work. The caller holds mu.
func (s *service) executeLate(operation string) {
	time.AfterFunc(s.faults.lateBy, func() {
		s.mu.Lock()
		defer s.mu.Unlock()
		s.operations[operation] = true
	})
}

// respond sends body with 200, and an error with any other status.
func respond(w http.ResponseWriter, status int, body string) {
	switch status {
	case noResponse:
		panic(http.ErrAbortHandler)
	case http.StatusTooManyRequests:
		w.Header().Set("Retry-After", "2")
	}
	if status != http.StatusOK {
		body = fmt.Sprintf(`{"error": %q}`, http.StatusText(status))
	}
	w.Header().Set("Content-Type", "application/json")
	w.WriteHeader(status)
	fmt.Fprint(w, body)
}
