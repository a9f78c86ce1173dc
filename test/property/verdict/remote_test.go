//go:build release

package verdict_test

import (
	"context"
	"fmt"
	"io"
	"math/rand/v2"
	"net/http"
	"sync"

	"github.com/leasehold/leasehold/pkg/protocol"
	"github.com/leasehold/leasehold/pkg/tools"
)

// action is what the remote does with one attempt.
type action string

const (
	execute  action = "execute"
	decline  action = "decline"  // reject, and store the rejection under the key
	invalid  action = "invalid"  // reject during validation, which may precede the key lookup
	throttle action = "throttle" // 429
	misroute action = "misroute" // a gateway's 404, which says nothing about the request
)

// delivery is what happens to the response.
type delivery string

const (
	intact     delivery = "intact"
	lost       delivery = "lost"
	unreadable delivery = "unreadable"
	// ambiguous replaces the body of a 200 with an error that the tool has no rule for, with or without an effect.
	ambiguous delivery = "ambiguous"
)

// behaviour describes one attempt and the queries that follow it.
type behaviour struct {
	action   action
	delivery delivery
	// blind makes queries fail, or miss the effect if absence is not proof.
	blind bool
}

func generate(rng *rand.Rand) []behaviour {
	script := make([]behaviour, 2+rng.IntN(2))
	for i := range script {
		deliveries := []delivery{intact, intact, intact, intact, lost, unreadable, ambiguous}
		if i == 0 {
			deliveries = []delivery{intact, intact, lost, lost, lost, unreadable, ambiguous} // make resends common
		}
		script[i] = behaviour{
			action:   []action{execute, execute, decline, invalid, invalid, throttle, misroute}[rng.IntN(7)],
			delivery: deliveries[rng.IntN(len(deliveries))],
			blind:    rng.IntN(4) > 0,
		}
	}
	return script
}

// record is the remote's state for one operation.
type record struct {
	script   []behaviour
	current  behaviour
	open     bool   // a call is waiting for its response
	stored   action // the result stored under the key
	replayed bool   // the current response came from stored
	effects  int
	// refused is set once the service has rejected an attempt, and unanswered once an attempt's outcome was unknown.
	refused, unanswered bool
}

// remote is an HTTP service that keeps exactly the capabilities it declares.
type remote struct {
	capabilities tools.Capabilities

	mu      sync.Mutex // guards records and their fields
	records map[protocol.OperationID]*record
}

func (r *remote) with(id protocol.OperationID, f func(*record)) {
	r.mu.Lock()
	defer r.mu.Unlock()
	f(r.records[id])
}

func (r *remote) ServeHTTP(w http.ResponseWriter, req *http.Request) {
	_, _ = io.Copy(io.Discard, req.Body)
	r.with(protocol.OperationID(req.Header.Get("X-Operation-Id")), func(rec *record) {
		if req.Method == http.MethodGet {
			w.WriteHeader(r.query(rec))
			fmt.Fprint(w, `{}`)
			return
		}
		if !rec.open {
			// The call timed out on a busy machine. Acting now would break max_request.
			panic(http.ErrAbortHandler)
		}
		rec.open = false
		status, body := r.apply(rec)
		switch rec.current.delivery {
		case ambiguous:
			if status == http.StatusOK {
				body = `{"errors":["something went wrong"]}`
			}
		case lost:
			panic(http.ErrAbortHandler)
		case unreadable:
			w.Header().Set("Content-Length", "100")
			body = body[:3]
		case intact:
		}
		w.WriteHeader(status)
		fmt.Fprint(w, body)
	})
}

func (r *remote) query(rec *record) int {
	switch {
	case rec.current.blind && r.capabilities.AbsenceIsProof:
		return http.StatusBadGateway
	case rec.current.blind, rec.effects == 0:
		return http.StatusNotFound
	}
	return http.StatusOK
}

func (r *remote) deduplicates() bool {
	return r.capabilities.Class == tools.ClassIdempotencyKey || r.capabilities.Class == tools.ClassDeterministicID
}

func (r *remote) apply(rec *record) (status int, body string) {
	switch act := rec.current.action; {
	case act == throttle:
		return http.StatusTooManyRequests, `{"error":"throttled"}`
	case act == misroute:
		return http.StatusNotFound, "404 page not found"
	case r.deduplicates() && rec.stored != "" && (act != invalid || r.capabilities.KeyCheckedFirst):
		rec.replayed = true
	case act == invalid:
		rec.refused = true
		return http.StatusBadRequest, `{"error":"invalid"}`
	default:
		rec.stored, rec.refused = act, rec.refused || act == decline
		if act == execute {
			rec.effects++
		}
	}
	// Only the body tells a decline from a success.
	return http.StatusOK, fmt.Sprintf(`{"ok":%t}`, rec.stored == execute)
}

// scripted wraps the HTTP adapter. It selects each attempt's behaviour and passes
// on the remote's replay mark.
type scripted struct {
	tools.Adapter
	tools.Querier

	remote *remote
}

func (s scripted) Call(ctx context.Context, req tools.Request) tools.Outcome {
	s.remote.with(req.OperationID, func(rec *record) {
		rec.open, rec.replayed, rec.current = true, false, behaviour{action: execute, delivery: intact}
		if req.Attempt <= len(rec.script) {
			rec.current = rec.script[req.Attempt-1]
		}
	})
	o := s.Adapter.Call(ctx, req)
	s.remote.with(req.OperationID, func(rec *record) {
		rec.open, o.Replayed = false, rec.replayed
		rec.unanswered = rec.unanswered || o.Kind == tools.Unknown
	})
	return o
}
