package lab

import (
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"sync"
	"time"

	"github.com/leasehold/leasehold/pkg/protocol"
)

// Tool is a remote HTTP service with its own ledger. POST /effects causes an effect, and GET
// /effects looks one up. Both identify the operation by the X-Operation-Id header.
//
// By default every request commits an effect. Set the fields that change this only inside
// [Tool.Change].
type Tool struct {
	URL string

	server  *httptest.Server
	closing chan struct{}

	mu sync.Mutex // guards all below
	// Dedup makes a repeated operation id return the first response without a second effect.
	Dedup bool
	// Lag is how long a committed effect stays invisible to queries.
	Lag time.Duration
	// Arrived runs before the effect. Committed runs between the effect and the response. Both are
	// optional, and may block ([Arrival.Wait]) or replace the response ([Arrival.Respond]).
	Arrived   func(*Arrival)
	Committed func(*Arrival)
	// Reply builds the response. The default is {"id":"r-OPERATION","state":"done"}.
	Reply func(*Arrival) json.RawMessage
	// Lookup can handle a query in place of the default. It returns true if it did.
	Lookup func(http.ResponseWriter, protocol.OperationID) bool

	ops      map[protocol.OperationID]*effectLedger
	log      []Arrival
	queried  []time.Time
	inFlight int
	peak     int
}

type effectLedger struct {
	arrivals, effects, queries int
	since                      time.Time // time of the first commit
	response                   json.RawMessage
}

// Arrival is one request for an effect.
type Arrival struct {
	Op     protocol.OperationID
	Step   string // parsed from Op
	Run    string
	Client string // the process that sent it
	Key    string // the Idempotency-Key header
	// TraceParent is the traceparent header.
	TraceParent string
	Body        json.RawMessage
	At          time.Time
	N           int // 1 for the operation's first request, 2 for its second, and so on
	// Gone is closed when the client disconnects or the response is sent.
	Gone <-chan struct{}

	tool      *Tool
	writer    http.ResponseWriter
	responded bool
}

// NewTool starts a service that stops when the test ends.
func NewTool(t T) *Tool {
	t.Helper()
	f := &Tool{ops: map[protocol.OperationID]*effectLedger{}, closing: make(chan struct{})}
	mux := http.NewServeMux()
	mux.HandleFunc("POST /effects", f.create)
	mux.HandleFunc("GET /effects", f.find)
	f.server = httptest.NewServer(mux)
	f.URL = f.server.URL
	t.Cleanup(func() {
		close(f.closing)
		f.server.CloseClientConnections()
		f.server.Close()
	})
	return f
}

// Change calls do with the service locked.
func (f *Tool) Change(do func(f *Tool)) {
	f.mu.Lock()
	defer f.mu.Unlock()
	do(f)
}

// Drop closes the connection without a response.
func (a *Arrival) Drop() { panic(http.ErrAbortHandler) }

// Header returns the headers of the response.
func (a *Arrival) Header() http.Header { return a.writer.Header() }

// Respond sends this status and JSON body, which may be empty, in place of the usual response. If
// [Tool.Arrived] calls it, the request has no effect.
func (a *Arrival) Respond(status int, body string) {
	a.responded = true
	if body != "" {
		a.Header().Set("Content-Type", "application/json")
	}
	a.writer.WriteHeader(status)
	_, _ = io.WriteString(a.writer, body)
}

// Wait blocks until c is closed. Like a real service, it does not notice if the client disconnects.
func (a *Arrival) Wait(c <-chan struct{}) {
	select {
	case <-c:
	case <-a.tool.closing:
		a.Drop()
	}
}

// Delay blocks for d.
func (a *Arrival) Delay(d time.Duration) {
	timer := time.NewTimer(d)
	defer timer.Stop()
	select {
	case <-timer.C:
	case <-a.tool.closing:
		a.Drop()
	}
}

func (f *Tool) ledger(id protocol.OperationID) *effectLedger {
	l := f.ops[id]
	if l == nil {
		l = &effectLedger{}
		f.ops[id] = l
	}
	return l
}

func (f *Tool) create(w http.ResponseWriter, r *http.Request) {
	body, err := io.ReadAll(r.Body)
	if err != nil {
		return // an incomplete request has no effect
	}
	op := protocol.OperationID(r.Header.Get("X-Operation-Id"))
	parts, err := protocol.ParseOperationID(op)
	if err != nil {
		http.Error(w, err.Error(), http.StatusBadRequest)
		return
	}
	a := &Arrival{
		Op: op, Step: string(parts.StepID), Run: r.Header.Get("X-Run-Id"), Key: r.Header.Get("Idempotency-Key"),
		Client: r.Header.Get("X-Client"), TraceParent: r.Header.Get("Traceparent"),
		Body: body, At: time.Now(), Gone: r.Context().Done(), tool: f, writer: w,
	}
	f.mu.Lock()
	l := f.ledger(a.Op)
	l.arrivals++
	a.N = l.arrivals
	f.log = append(f.log, *a)
	f.inFlight++
	f.peak = max(f.peak, f.inFlight)
	arrived := f.Arrived
	f.mu.Unlock()
	defer func() {
		f.mu.Lock()
		defer f.mu.Unlock()
		f.inFlight--
	}()

	if arrived != nil {
		arrived(a)
	}
	if a.responded {
		return
	}
	f.mu.Lock()
	reply := f.Reply
	f.mu.Unlock()
	response := defaultResponse(a.Op)
	if reply != nil {
		response = reply(a)
	}
	f.mu.Lock()
	if !f.Dedup || l.effects == 0 {
		if l.effects == 0 {
			l.since, l.response = time.Now(), response
		}
		l.effects++
	} else {
		response = l.response
	}
	committed := f.Committed
	f.mu.Unlock()
	if committed != nil {
		committed(a)
	}
	if a.responded {
		return
	}
	w.Header().Set("Content-Type", "application/json")
	_, _ = w.Write(response)
}

func defaultResponse(id protocol.OperationID) json.RawMessage {
	return json.RawMessage(fmt.Sprintf(`{"id":"r-%s","state":"done"}`, id))
}

func (f *Tool) find(w http.ResponseWriter, r *http.Request) {
	id := protocol.OperationID(r.Header.Get("X-Operation-Id"))
	f.mu.Lock()
	l := f.ledger(id)
	l.queries++
	f.queried = append(f.queried, time.Now())
	known := l.effects > 0 && time.Since(l.since) >= f.Lag
	response, lookup := l.response, f.Lookup
	f.mu.Unlock()
	if lookup != nil && lookup(w, id) {
		return
	}
	w.Header().Set("Content-Type", "application/json")
	if !known {
		w.WriteHeader(http.StatusNotFound)
		response = json.RawMessage(`{"error":"no such effect"}`)
	}
	_, _ = w.Write(response)
}

func (f *Tool) get(id protocol.OperationID) effectLedger {
	f.mu.Lock()
	defer f.mu.Unlock()
	if l := f.ops[id]; l != nil {
		return *l
	}
	return effectLedger{}
}

// Arrivals returns the number of requests for the operation's effect.
func (f *Tool) Arrivals(id protocol.OperationID) int { return f.get(id).arrivals }

// Effects returns the number of effects that the operation caused.
func (f *Tool) Effects(id protocol.OperationID) int { return f.get(id).effects }

// Queries returns the number of queries for the operation.
func (f *Tool) Queries(id protocol.OperationID) int { return f.get(id).queries }

// All returns every request so far, in order of arrival.
func (f *Tool) All() []Arrival {
	f.mu.Lock()
	defer f.mu.Unlock()
	return append([]Arrival(nil), f.log...)
}

// QueryTimes returns the time of every query so far.
func (f *Tool) QueryTimes() []time.Time {
	f.mu.Lock()
	defer f.mu.Unlock()
	return append([]time.Time(nil), f.queried...)
}

// Peak returns the highest number of concurrent requests for effects.
func (f *Tool) Peak() int {
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.peak
}

// AddEffect records an effect without a request.
func (f *Tool) AddEffect(id protocol.OperationID, response json.RawMessage) {
	f.mu.Lock()
	defer f.mu.Unlock()
	l := f.ledger(id)
	l.effects, l.response = 1, response
}

// AddLostResponse counts a request and its effect, as if the response had been lost. [Tool.All] does
// not list that request.
func (f *Tool) AddLostResponse(id protocol.OperationID) {
	f.mu.Lock()
	defer f.mu.Unlock()
	l := f.ledger(id)
	l.arrivals++
	l.effects++
	l.response = defaultResponse(id)
}

// Duplicates lists the operations that have more than one effect.
func (f *Tool) Duplicates() []protocol.OperationID { return f.withEffects(2) }

// Operations lists the operations that have an effect.
func (f *Tool) Operations() []protocol.OperationID { return f.withEffects(1) }

// withEffects lists the operations that have at least the given number of effects.
func (f *Tool) withEffects(least int) []protocol.OperationID {
	f.mu.Lock()
	defer f.mu.Unlock()
	var out []protocol.OperationID
	for id, l := range f.ops {
		if l.effects >= least {
			out = append(out, id)
		}
	}
	return out
}
