// Package fakecloud imitates the parts of Hetzner Cloud and of DigitalOcean's DNS that the example uses.
//
// Servers boot slowly, lists lag, and a resource is locked while it changes. No create is deduplicated, not even
// by its name, so the log shows every repeat. An accepted request can still fail in its action.
package fakecloud

import (
	"bytes"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"strconv"
	"strings"
	"sync"
	"time"
)

// Options configures the fake. A zero number turns its fault off.
type Options struct {
	// Log gets a line for each change, such as "created server web", and for each fault.
	Log io.Writer
	Now func() time.Time
	// Boot is the longest time that a server takes to boot, and Delay the time of each response.
	Boot, Delay time.Duration
	// Action is the time that a volume takes to change, and Delete the time that a server takes to disappear.
	Action, Delete time.Duration
	// PerSecond throttles the requests beyond that many in a second.
	PerSecond int
	// LoseEvery loses the response of every Nth write.
	LoseEvery int
}

const listLag = 3 * time.Second

// resource is a server, a volume or a DNS record.
type resource struct {
	id         int64
	kind, name string
	labels     map[string]string
	created    time.Time
	// lockedUntil is the end of its boot or its last action.
	lockedUntil time.Time

	ip, serverType string
	deleting       bool
	// noticed is set once a response has shown a server as running.
	noticed bool
	// server is the server of a volume after its last action, and formerServer the one during that action.
	server, formerServer int64
}

type cloud struct {
	Options

	routes http.ServeMux

	mu        sync.Mutex // guards the fields below
	now       time.Time  // of the current request
	resources map[int64]*resource
	actions   map[int64]*action
	lastID    int64
	writes    int
	requests  int // in this second
}

// New returns the fake. POST /age/DURATION makes all of its resources that much older.
func New(options Options) http.Handler {
	c := &cloud{Options: options, resources: map[int64]*resource{}, actions: map[int64]*action{}}
	c.addActionRoutes()
	c.addMachineRoutes()
	c.addRecordRoutes()
	c.routes.HandleFunc("POST /age/{by}", func(w http.ResponseWriter, r *http.Request) {
		by, err := time.ParseDuration(r.PathValue("by"))
		if err != nil {
			c.refuse(w, http.StatusBadRequest, "invalid_input", err.Error())
		}
		for _, res := range c.resources {
			res.created = res.created.Add(-by)
		}
	})
	return c
}

func (c *cloud) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	// The body is read before the lock, so that a frozen client holds up no other.
	body, err := io.ReadAll(r.Body)
	if err != nil {
		panic(http.ErrAbortHandler)
	}
	r.Body = io.NopCloser(bytes.NewReader(body))
	response := httptest.NewRecorder()
	lost := c.execute(response, r)
	select {
	case <-time.After(c.Delay):
	case <-r.Context().Done():
	}
	if lost {
		panic(http.ErrAbortHandler)
	}
	w.Header().Set("Content-Type", "application/json")
	w.WriteHeader(response.Code)
	_, _ = response.Body.WriteTo(w)
}

func (c *cloud) execute(w http.ResponseWriter, r *http.Request) (lost bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	previous := c.now
	c.now = c.Now()
	if c.now.Unix() != previous.Unix() {
		c.requests = 0
	}
	c.requests++
	if c.PerSecond > 0 && c.requests > c.PerSecond {
		c.refuse(w, http.StatusTooManyRequests, "rate_limit_exceeded", "too many requests")
		return false
	}
	c.finishActions()
	c.routes.ServeHTTP(w, r)
	if r.Method == http.MethodGet || c.LoseEvery == 0 || strings.HasPrefix(r.URL.Path, "/age/") {
		return false
	}
	c.writes++
	if c.writes%c.LoseEvery != 0 {
		return false
	}
	fmt.Fprintln(c.Log, "lost response")
	return true
}

func (c *cloud) create(res *resource) *resource {
	c.lastID++
	res.id, res.created = c.lastID, c.now
	c.resources[res.id] = res
	fmt.Fprintln(c.Log, "created", res.kind, res.name)
	return res
}

// list returns the resources of a kind that lists show by now.
func (c *cloud) list(kind string) (visible []*resource) {
	for _, res := range c.resources {
		if res.kind == kind && c.now.Sub(res.created) >= listLag {
			visible = append(visible, res)
		}
	}
	return visible
}

// handleResource serves a route for the resource in its path. It refuses a write while that is locked.
func (c *cloud) handleResource(pattern, kind string, handle func(http.ResponseWriter, *http.Request, *resource)) {
	c.routes.HandleFunc(pattern, func(w http.ResponseWriter, r *http.Request) {
		id, _ := strconv.ParseInt(r.PathValue("id"), 10, 64)
		switch res := c.resources[id]; {
		case res == nil || res.kind != kind:
			c.refuse(w, http.StatusNotFound, "not_found", "no such "+kind)
		case r.Method != http.MethodGet && c.isLocked(res):
			c.refuse(w, http.StatusLocked, "locked", "another action is running")
		default:
			handle(w, r, res)
		}
	})
}

func (c *cloud) isLocked(res *resource) bool { return c.now.Before(res.lockedUntil) }

func (c *cloud) delete(w http.ResponseWriter, _ *http.Request, res *resource) {
	switch {
	case c.resources[res.server] != nil:
		c.refuse(w, http.StatusUnprocessableEntity, "invalid_input", "the volume is attached")
	case res.serverType == Protected:
		c.refuse(w, http.StatusLocked, "protected", "the server is protected")
	case res.kind == "server":
		res.deleting, res.lockedUntil = true, c.now.Add(c.Delete)
		a := c.start("delete_server", res)
		a.discards = true
		respond(w, "action", a.Action)
	default:
		c.remove(res)
		fmt.Fprint(w, "{}")
	}
}

func (c *cloud) remove(res *resource) {
	delete(c.resources, res.id)
	fmt.Fprintln(c.Log, "deleted", res.kind, res.name)
}

// refuse writes an error that both SDKs can read.
func (c *cloud) refuse(w http.ResponseWriter, status int, code, message string) {
	fmt.Fprintln(c.Log, "refused", code)
	w.WriteHeader(status)
	fmt.Fprintf(w, `{"message": %q, "error": {"code": %q, "message": %[1]q}}`, message, code)
}

func respond[T any](w http.ResponseWriter, member string, value T) {
	_ = json.NewEncoder(w).Encode(map[string]T{member: value})
}
