//go:build suite

package python_test

import (
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"slices"
	"sync"
	"testing"

	"github.com/leasehold/leasehold/test/python/internal/program"
)

// arrival is a request to the service. Its path is one of:
//
//	/read  return a value that never repeats
//	/post  cause an effect
//	/put   cause an effect, unless the key has one
//	/find  return the effect of the key
type arrival struct{ path, task, name, key string }

// service is the remote side of the tools and local steps. Its log is the truth about effects.
type service struct {
	address string

	mu       sync.Mutex // guards all below
	log      []arrival
	reads    map[arrival]int
	repaired map[string]bool // by task
	holds    func(arrival) bool
	held     []arrival
	released chan struct{}
}

func startService(t *testing.T) *service {
	t.Helper()
	s := &service{reads: map[arrival]int{}, repaired: map[string]bool{}}
	server := httptest.NewServer(s)
	t.Cleanup(server.Close)
	s.address = server.Listener.Addr().String()
	return s
}

func (s *service) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	a := arrival{r.URL.Path, r.FormValue("task"), r.FormValue("name"), r.FormValue("key")}
	status, body := s.apply(a)
	if released := s.catch(a); released != nil {
		select {
		case <-released:
		case <-r.Context().Done():
		}
	}
	if status == http.StatusCreated && program.FateOf(a.name) == program.Lost {
		panic(http.ErrAbortHandler)
	}
	w.WriteHeader(status)
	io.WriteString(w, body)
}

func (s *service) apply(a arrival) (status int, body string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	receipt := "receipt of " + a.name
	switch fate := program.FateOf(a.name); {
	case fate == program.Rejected, fate == program.Broken && !s.repaired[a.task]:
		return http.StatusForbidden, ""
	case a.path == "/read":
		s.reads[a]++
		if fate == program.Down || fate == program.Flaky && s.reads[a] <= 2 {
			return http.StatusServiceUnavailable, ""
		}
		return http.StatusOK, fmt.Sprintf("%s#%d", a.name, s.reads[a])
	case a.path != "/post" && slices.ContainsFunc(s.log, func(e arrival) bool { return e.key == a.key }):
		return http.StatusOK, receipt
	case a.path == "/find":
		return http.StatusNotFound, ""
	}
	s.log = append(s.log, a)
	return http.StatusCreated, receipt
}

func (s *service) catch(a arrival) <-chan struct{} {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.holds == nil || !s.holds(a) {
		return nil
	}
	s.held = append(s.held, a)
	return s.released
}

// hold delays the response of each request that matches, after its effect. Calls of match do not overlap.
func (s *service) hold(match func(arrival) bool) (release func()) {
	s.mu.Lock()
	defer s.mu.Unlock()
	released := make(chan struct{})
	s.holds = match
	s.held = nil
	s.released = released
	return func() { close(released) }
}

// caught returns the requests that the latest hold has matched.
func (s *service) caught() []arrival {
	s.mu.Lock()
	defer s.mu.Unlock()
	return slices.Clone(s.held)
}

// repair ends the refusal of a task's broken steps.
func (s *service) repair(task string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.repaired[task] = true
}

// effects returns the names of a task's effects, oldest first.
func (s *service) effects(task string) (names []string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, a := range s.log {
		if a.task == task {
			names = append(names, a.name)
		}
	}
	return names
}

func (s *service) timesRead(a arrival) int {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.reads[a]
}
