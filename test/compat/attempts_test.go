//go:build compat

package compat_test

import (
	"fmt"
	"net/http"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/leasehold/leasehold/pkg/protocol"
	"github.com/leasehold/leasehold/test/lab"
)

// The entries of tools with three attempts. They take a name and a URL.
const (
	writeWithAttempts = `
- {name: %[1]s, kind: http, slots: 1, config: {url: %[2]q, query: {url: %[2]q}, timeout: 3s, connect_timeout: 1s,
   capabilities: {class: operation_query, absence_is_proof: true, max_request: 3s, settle: 1s, attempts: 3}}}`
	readWithAttempts = `
- {name: %[1]s, kind: http, slots: 1, config: {url: %[2]q, method: GET, timeout: 3s, connect_timeout: 1s,
   capabilities: {read_only: true, max_request: 3s, attempts: 3}}}`
)

// attemptedCall has its own tool, service and released reconciler.
type attemptedCall struct {
	name, entry string
	// failures is the number of requests that fail before one succeeds.
	failures    int64
	wantOutcome string
	wantEffects int

	id         protocol.OperationID
	remote     *lab.Tool
	reconciler *lab.Process
	requests   atomic.Int64
}

// The release makes two of a call's three attempts. The working tree must make exactly one more.
func TestAttemptsGoOnAfterTheUpgrade(t *testing.T) {
	t.Parallel()
	forEachReleaseSinceProtocol(t, 6, testAttemptsGoOnAfterTheUpgrade)
}

func testAttemptsGoOnAfterTheUpgrade(t *testing.T, release *tree) {
	s := newSite(t, release, "")
	calls := []*attemptedCall{
		{name: "write-succeeds", entry: writeWithAttempts, failures: 2, wantOutcome: "succeeded", wantEffects: 1},
		{name: "write-fails", entry: writeWithAttempts, failures: 3, wantOutcome: "failed"},
		{name: "read-succeeds", entry: readWithAttempts, failures: 2, wantOutcome: "succeeded"},
		{name: "read-fails", entry: readWithAttempts, failures: 3, wantOutcome: "failed"},
	}
	start := func(v version, role string, calls ...*attemptedCall) *lab.Process {
		var entries strings.Builder
		for _, c := range calls {
			fmt.Fprintf(&entries, c.entry, c.name, c.remote.URL+"/effects")
		}
		return v.Start("leasehold", v.As(role), lab.Named(v.tree.name+" "+role), lab.OwnTools(entries.String())).Ready()
	}
	for _, c := range calls {
		c.remote = lab.NewTool(t)
		c.reconciler = start(s.old, "reconciler", c)
		c.remote.Change(c.failRequests)
		c.id = lab.OpID(s.old.createPlanFor(c.name), c.name)
	}
	worker, dispatcher := start(s.old, "worker", calls...), start(s.old, "dispatcher", calls...)
	for _, c := range calls {
		c.reconciler.Wait()
		if op := s.old.Op(c.id); op.Status != string(protocol.OperationUnknown) || c.requests.Load() != 2 {
			t.Fatalf("the release left %s as %+v after %d requests, want unknown after 2", c.name, op, c.requests.Load())
		}
	}
	stop(t, worker, dispatcher)

	s.new.migrate()
	for _, role := range []string{"reconciler", "dispatcher", "worker"} {
		start(s.new, role, calls...)
	}
	for _, c := range calls {
		outcome := s.new.awaitOutcome(protocol.TaskID(c.name))
		requests, effects := c.requests.Load(), c.remote.Effects(c.id)
		if !strings.HasPrefix(outcome, c.wantOutcome) || requests != 3 || effects != c.wantEffects {
			t.Errorf("%s: %s with %d requests and %d effects, want %s with 3 and %d", c.name, outcome, requests, effects, c.wantOutcome, c.wantEffects)
		}
	}
	s.new.cli("doctor", "--ledger")
	s.old.cli("doctor", "--ledger")
}

// failRequests has the service drop a write, and answer a read with an error. The second request stops the released reconciler.
func (c *attemptedCall) failRequests(f *lab.Tool) {
	fails := func() bool {
		n := c.requests.Add(1)
		if n == 2 {
			c.reconciler.Terminate()
		}
		return n <= c.failures
	}
	f.Arrived = func(a *lab.Arrival) {
		if fails() {
			a.Drop()
		}
	}
	if c.entry == readWithAttempts {
		f.Lookup = func(w http.ResponseWriter, _ protocol.OperationID) bool {
			if fails() {
				w.WriteHeader(http.StatusInternalServerError)
			}
			fmt.Fprint(w, "{}")
			return true
		}
	}
}
