package toolstest

import (
	"bytes"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"sync"
	"testing"
	"time"

	"github.com/leasehold/leasehold/pkg/protocol"
)

// HTTP is a fault-injecting remote that speaks HTTP in a given dialect, on a
// real server on loopback.
type HTTP struct {
	// URL is the base URL, without a trailing slash. All paths are served.
	URL string

	dialect Dialect
	closed  chan struct{}

	mu      sync.Mutex // guards all below
	order   *Order     // armed but not yet triggered
	lasting Fault      // triggered and still in effect
	now     time.Duration
	names   map[string]*record
	all     []*record
	made    int
}

// record is the remote's state for one name.
type record struct {
	Effect

	known    bool          // the name was used
	busy     bool          // a call is in progress
	due      time.Duration // when that call takes effect
	first    time.Duration // when the name was first used
	visible  time.Duration // when queries start to find the effect
	exists   bool
	failed   bool // the stored response is an error
	arrivals int
	effects  int
}

var _ Remote = (*HTTP)(nil)

// NewHTTP starts a remote that ends with the test.
func NewHTTP(t testing.TB, d Dialect) *HTTP {
	t.Helper()
	h := &HTTP{dialect: d.withDefaults(), closed: make(chan struct{}), names: make(map[string]*record)}
	server := httptest.NewServer(h)
	h.URL = server.URL
	t.Cleanup(func() { close(h.closed); server.Close() })
	return h
}

// Arm implements Remote.
func (h *HTTP) Arm(o Order) bool {
	if !h.dialect.supports(o.Fault) {
		return false
	}
	h.mu.Lock()
	defer h.mu.Unlock()
	h.order = &o
	return true
}

// Advance implements Remote.
func (h *HTTP) Advance(d time.Duration) {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.now += d
	for _, r := range h.all {
		if r.busy && r.due <= h.now {
			h.cause(r)
		}
	}
}

// Arrivals implements Remote.
func (h *HTTP) Arrivals(id protocol.OperationID) int {
	h.mu.Lock()
	defer h.mu.Unlock()
	return h.at(h.dialect.NameOf(id)).arrivals
}

// Effects implements Remote.
func (h *HTTP) Effects(id protocol.OperationID) int {
	h.mu.Lock()
	defer h.mu.Unlock()
	return h.at(h.dialect.NameOf(id)).effects
}

// ServeHTTP implements http.Handler.
func (h *HTTP) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	if h.dialect.Asks(r) {
		h.ask(w, r)
		return
	}
	order := h.take()
	if order.Fault == CloseBeforeReading {
		h.arrive(r, nil)
		panic(http.ErrAbortHandler)
	}
	body, err := io.ReadAll(r.Body)
	if err != nil {
		panic(http.ErrAbortHandler) // the caller disconnected during the request
	}
	name := h.arrive(r, body)
	e := Effect{Name: name, Header: r.Header.Clone(), Body: bytes.Clone(body)}
	if !h.strike(w, r, order, e) {
		h.call(w, e)
	}
}

func (h *HTTP) take() Order {
	h.mu.Lock()
	defer h.mu.Unlock()
	if h.order == nil {
		return Order{}
	}
	o := *h.order
	h.order = nil
	return o
}

// arrive counts a call. If the connection is closed unread, only its headers and path are known.
func (h *HTTP) arrive(r *http.Request, body []byte) string {
	name := h.dialect.Name(r, body)
	h.mu.Lock()
	defer h.mu.Unlock()
	h.at(name).arrivals++
	return name
}

// at returns the record of a name; mu is held.
func (h *HTTP) at(name string) *record {
	r := h.names[name]
	if r == nil {
		r = &record{Effect: Effect{Name: name}}
		h.names[name] = r
		h.all = append(h.all, r)
	}
	if h.dialect.Recognises == ByKey && r.known && h.dialect.Retention > 0 && h.now >= r.first+h.dialect.Retention {
		// The key has expired. The effect remains, and the key can be used again.
		r.known, r.failed = false, false
	}
	return r
}

// cause creates an effect. mu must be held.
func (h *HTTP) cause(r *record) {
	h.made++
	r.ID = fmt.Sprintf("remote-%d", h.made)
	if !r.exists || h.dialect.Recognises != ByOverwriting {
		r.effects++
	}
	r.exists, r.busy = true, false
	r.visible = max(r.visible, h.now)
}

// use notes the first use of a name; mu is held.
func (h *HTTP) use(r *record, e Effect) {
	if !r.known {
		r.known, r.first = true, h.now
	}
	if !r.exists {
		r.Effect = e
	}
}

// call handles a call without a fault.
func (h *HTTP) call(w http.ResponseWriter, e Effect) {
	h.mu.Lock()
	defer h.mu.Unlock()
	r := h.at(e.Name)
	d := h.dialect
	switch {
	case h.rejectCall(w):
	case r.busy && (d.Recognises == NotAtAll || d.Recognises == ByOverwriting || d.StoresKeyLast):
		h.cause(r)
		r.busy = true // the earlier call goes on
		d.Created(w, r.Effect)
	case r.busy:
		d.Busy(w, e.Name)
	case d.Recognises == ByName && r.exists:
		d.Taken(w, e.Name)
	case d.Recognises == ByKey && r.known && d.Compares && !bytes.Equal(r.Body, e.Body):
		d.Mismatch(w, e.Name)
	case d.Recognises == ByKey && r.known && r.failed:
		h.dialect.fail(w, http.StatusInternalServerError, "stored")
	case d.Recognises == ByKey && r.known && r.exists:
		d.Created(w, r.Effect)
	default:
		h.use(r, e)
		h.cause(r)
		d.Created(w, r.Effect)
	}
}

// ask handles a query.
func (h *HTTP) ask(w http.ResponseWriter, req *http.Request) {
	name := h.dialect.Name(req, nil)
	h.mu.Lock()
	defer h.mu.Unlock()
	if h.failQuery(w) {
		return
	}
	visible := func(r *record) bool { return r.exists && h.now >= r.visible }
	if name == "" {
		var all []Effect
		for _, r := range h.all {
			if visible(r) {
				all = append(all, r.Effect)
			}
		}
		h.dialect.List(w, all)
		return
	}
	switch r := h.at(name); {
	case visible(r):
		h.dialect.Found(w, r.Effect)
		return
	case r.busy:
		h.dialect.Working(w, name)
		return
	}
	h.dialect.Absent(w)
}
