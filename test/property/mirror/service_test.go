//go:build ci

package mirror_test

import (
	"cmp"
	"encoding/json"
	"net/http"
	"net/http/httptest"
	"sync"
	"testing"
)

// service has the source and the copies, and judges each write.
type service struct {
	t   *testing.T
	url string

	mu sync.Mutex // guards the fields below
	// source has the rows 0 to source-1.
	source int
	copies map[int]*target
	// frozen has the processes that have been frozen, each with the calls that have made their one late request.
	frozen       map[int]map[call]bool
	writes, late int
}

type target struct {
	rows map[int]bool
	// newest is the last write of the newest call that has written.
	newest write
	// ended has the calls whose end the workflow or an operator has been told of. terminated has such tasks.
	ended      map[call]bool
	terminated map[int]bool
}

func newService(t *testing.T) *service {
	t.Helper()
	s, mux := &service{t: t, copies: map[int]*target{}, frozen: map[int]map[call]bool{}}, http.NewServeMux()
	handle(s, mux, "/write", s.write)
	handle(s, mux, "/ended", func(c call) int {
		s.target(c.Copy).ended[c] = true
		return 0
	})
	handle(s, mux, "/drop", func(c call) int {
		clear(s.target(c.Copy).rows)
		return 0
	})
	server := httptest.NewServer(mux)
	t.Cleanup(server.Close)
	s.url = server.URL
	return s
}

func handle[T any](s *service, mux *http.ServeMux, path string, respond func(T) int) {
	mux.HandleFunc("POST "+path, func(w http.ResponseWriter, r *http.Request) {
		var message T
		if json.NewDecoder(r.Body).Decode(&message) != nil {
			return // its process was killed
		}
		var position int
		s.locked(func() { position = respond(message) })
		_ = json.NewEncoder(w).Encode(position) // likewise
	})
}

func (s *service) locked(do func()) {
	s.mu.Lock()
	defer s.mu.Unlock()
	do()
}

func (s *service) target(n int) *target {
	if s.copies[n] == nil {
		s.copies[n] = &target{rows: map[int]bool{}, ended: map[call]bool{}, terminated: map[int]bool{}}
	}
	return s.copies[n]
}

// write copies the rows from w.From on. It discards a late request, as a service with fencing tokens would.
func (s *service) write(w write) int {
	c, to := w.Call, s.target(w.Call.Copy)
	s.writes++
	overtaken := cmp.Or(cmp.Compare(c.Task, to.newest.Call.Task), cmp.Compare(c.Round, to.newest.Call.Round)) < 0
	if overtaken || to.ended[c] || to.terminated[c.Task] {
		if used := s.frozen[w.Process]; used == nil || used[c] {
			s.t.Errorf("%+v has written after its end; its successor had begun: %t", w, overtaken)
		} else {
			used[c] = true
		}
		s.late++
		return w.From
	}
	to.newest = w
	for row := w.From; row < s.source; row++ {
		to.rows[row] = true
	}
	return s.source
}
