//go:build suite

package operator_test

import (
	"encoding/json"
	"io"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/leasehold/leasehold/test/property/operator/internal/script"
)

// Faults of the service. Each applies to one step's call, or to its compensation.
const (
	refuse       = "refuse"
	refuseOnce   = "refuse-once"
	loseResponse = "lose-response" // of the first request, which is executed
	dropRequest  = "drop-request"  // the first one
	throttle     = "throttle"      // the first request, which pauses the tool or the job's tenant
	// unauthorized lasts until the action "repair". Like 429 it proves that nothing was executed,
	// but it does not pause the tool for the other jobs.
	unauthorized = "unauthorized"
)

// service is the remote side of every tool. Its only state is the history.
type service struct {
	jobs    map[string]job
	history *history
	// site is set once it exists.
	site *atomic.Pointer[site]
	mu   sync.Mutex // serializes calls
}

// record is a response, and an entry of a list.
type record struct {
	ID        string         `json:"id"`
	Operation string         `json:"operation"`
	At        time.Time      `json:"at"`
	Request   script.Request `json:"request"`
}

func recordOf(e event) record { return record{e.effect, e.operation, e.at, e.request} }

func jobOf(operation string) string {
	tenant, _, _ := strings.Cut(operation, "/")
	return tenant
}

func startService(t *testing.T, jobs map[string]job, h *history, site *atomic.Pointer[site]) string {
	s := &service{jobs: jobs, history: h, site: site}
	mux := http.NewServeMux()
	mux.HandleFunc("POST /tools/{tool}", s.call)
	mux.HandleFunc("POST /v2/tools/{tool}", s.call)
	mux.HandleFunc("GET /tools/{tool}", s.list)
	mux.HandleFunc("GET /tools/{tool}/find", s.query)
	mux.HandleFunc("POST /reports/{job}", s.report)
	mux.HandleFunc("POST /reports/{job}/visits", s.visit)
	server := httptest.NewServer(mux)
	t.Cleanup(server.Close)
	return server.URL
}

func respond(w http.ResponseWriter, status int, body string) {
	w.Header().Set("Content-Type", "application/json")
	w.WriteHeader(status)
	io.WriteString(w, body)
}

func (s *service) call(w http.ResponseWriter, r *http.Request) {
	e := event{tool: r.PathValue("tool"), operation: r.Header.Get("X-Operation-Id")}
	e.keyed = r.Header.Get("Idempotency-Key") != ""
	e.path = r.URL.Path
	e.job = jobOf(e.operation)
	if json.NewDecoder(r.Body).Decode(&e.request) != nil {
		panic(http.ErrAbortHandler) // the sender was killed
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	past := s.history.of(e.job)
	original, known := find(past, func(p event) bool {
		return p.kind == executed && p.path == e.path && p.operation == e.operation && p.keyed && e.keyed &&
			time.Since(p.at) < max(tools[e.tool].retention, newTools[e.tool].retention, changedTools[e.tool].before.retention)
	})
	status, fault := http.StatusOK, s.fault(e, past)
	switch {
	case known && original.request == e.request:
		e.kind = deduplicated
	case known:
		e.kind, status = ignored, http.StatusUnprocessableEntity
	case fault == refuse || fault == refuseOnce:
		e.kind, status = rejected, http.StatusBadRequest
	case fault == throttle:
		e.kind, status = ignored, http.StatusTooManyRequests
	case fault == unauthorized || fault == dropRequest:
		e.kind, status = ignored, http.StatusForbidden
	default:
		e.kind = executed
	}
	e = s.history.add(e)
	switch {
	case fault == loseResponse || fault == dropRequest:
		panic(http.ErrAbortHandler)
	case status != http.StatusOK:
		respond(w, status, `{"error": "refused"}`)
	case known:
		respond(w, status, toJSON(recordOf(original)))
	default:
		respond(w, status, toJSON(recordOf(e)))
	}
}

// fault returns the fault that a request meets.
func (s *service) fault(e event, past []event) string {
	step := s.jobs[e.job].call(e.request.Step)
	fault := step.Fault
	if e.request.Undoes != "" {
		fault = step.UndoFault
	}
	over := slices.ContainsFunc(past, func(p event) bool {
		if fault == unauthorized {
			return p.is("repair")
		}
		return fault != refuse && p.kind != acted && p.tool == e.tool && p.request.Step == step.ID
	})
	if over {
		return ""
	}
	return fault
}

func (s *service) records(tool string) []record {
	records := []record{}
	for _, e := range s.history.where(func(e event) bool { return e.kind == executed && e.tool == tool }) {
		records = append(records, recordOf(e))
	}
	return records
}

func (s *service) list(w http.ResponseWriter, r *http.Request) {
	respond(w, http.StatusOK, toJSON(map[string][]record{"data": s.records(r.PathValue("tool"))}))
}

func (s *service) query(w http.ResponseWriter, r *http.Request) {
	if past := s.history.of(""); len(past) > 0 && past[len(past)-1].is("outage") {
		respond(w, http.StatusServiceUnavailable, "{}")
		return
	} else if len(past) > 0 && past[len(past)-1].is("stall") {
		<-r.Context().Done()
		return
	}
	found, ok := find(s.records(r.PathValue("tool")), func(e record) bool { return e.Operation == r.FormValue("operation") })
	if !ok {
		respond(w, http.StatusNotFound, "{}")
		return
	}
	respond(w, http.StatusOK, toJSON(found))
}

func (s *service) report(_ http.ResponseWriter, r *http.Request) {
	var reports []script.Report
	if json.NewDecoder(r.Body).Decode(&reports) != nil {
		panic(http.ErrAbortHandler) // the worker was killed
	}
	for _, report := range reports {
		s.history.tell(r.PathValue("job"), parent, report)
	}
}
