package httptool_test

import (
	"encoding/json"
	"fmt"
	"net/http"
	"net/http/httptest"
	"net/url"
	"sync"
	"testing"
)

// grant is a token request that the server received.
type grant struct {
	Form          url.Values
	User, Pass    string
	Authenticated bool
}

// tokenServer issues token-1-of-all, token-2-of-all and so on.
type tokenServer struct {
	URL string

	mu     sync.Mutex // guards all below
	grants []grant
	now    int // requests in flight
	peak   int
	life   int // expires_in of its tokens; 0 omits it
	fault  func(w http.ResponseWriter, r *http.Request, n int) (done bool)
}

func issue(t *testing.T) *tokenServer {
	t.Helper()
	s := &tokenServer{life: 3600}
	srv := httptest.NewServer(s)
	t.Cleanup(srv.Close)
	s.URL = srv.URL + "/token"
	return s
}

func (s *tokenServer) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	_ = r.ParseForm()
	user, pass, ok := r.BasicAuth()
	s.mu.Lock()
	s.grants = append(s.grants, grant{r.Form, user, pass, ok})
	n := len(s.grants)
	s.now++
	s.peak = max(s.peak, s.now)
	life, fault := s.life, s.fault
	s.mu.Unlock()
	defer func() { s.mu.Lock(); s.now--; s.mu.Unlock() }()
	if fault != nil && fault(w, r, n) {
		return
	}
	answer := map[string]any{"access_token": tokenNo(n), "token_type": "bearer"}
	if life > 0 {
		answer["expires_in"] = life
	}
	w.Header().Set("Content-Type", "application/json")
	_ = json.NewEncoder(w).Encode(answer)
}

func tokenNo(n int) string { return fmt.Sprintf("token-%d-of-all", n) }

func (s *tokenServer) misbehave(f func(w http.ResponseWriter, r *http.Request, n int) bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.fault = f
}

func (s *tokenServer) asked() []grant {
	s.mu.Lock()
	defer s.mu.Unlock()
	return append([]grant(nil), s.grants...)
}
