package mcptool_test

import (
	"bufio"
	"encoding/json"
	"fmt"
	"io"
	"maps"
	"net/http"
	"os"
	"slices"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/leasehold/leasehold/pkg/protocol"
	"github.com/leasehold/leasehold/pkg/tools"
	"github.com/leasehold/leasehold/pkg/tools/mcptool"
	"github.com/leasehold/leasehold/pkg/tools/toolstest"
)

// remote is a fault-injecting MCP server. Over stdio, a child process relays each line to it and
// applies the faults to its own pipes.
type remote struct {
	url   string
	piped bool
	over  chan struct{}

	mu    sync.Mutex // guards all below
	order toolstest.Order
	now   time.Duration
	seen  map[string]*effect
}

type effect struct {
	arrivals, effects int
	due               time.Duration // when a pending effect occurs; 0 if there is none
	visible           time.Duration
	page              string // if set, the response to every query
}

func (r *remote) tool(t testing.TB, section string) tools.Tool {
	t.Helper()
	server := "server: {url: '" + r.url + "'}\n"
	if r.piped {
		self, err := os.Executable()
		if err != nil {
			t.Fatal(err)
		}
		server = fmt.Sprintf("server: {command: %q, args: [%q], env: [{name: %s, value: relay}]}\n", self, r.url, asServer)
	}
	a, caps, err := mcptool.Factory().New("effect", decode(t, server+"timeout: 8s\n"+section), tools.Deps{})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = a.(io.Closer).Close() })
	return tools.Tool{Name: "effect", Kind: mcptool.Kind, Adapter: a, Capabilities: caps, Slots: 1}
}

// Arm implements toolstest.Remote. Without tasks, an MCP server cannot report "in progress". A pipe
// has no redirects or Retry-After.
func (r *remote) Arm(o toolstest.Order) bool {
	switch o.Fault {
	case toolstest.InProgress, toolstest.ForeignOwner, toolstest.RejectedResend, toolstest.ReplayedRejection, toolstest.FailedState, toolstest.ThrottledResend,
		toolstest.MissingRoute, toolstest.DeclinedInBody:
		return false
	case toolstest.Redirect, toolstest.ThrottleSeconds, toolstest.ThrottleDate, toolstest.ExpiredSession:
		if r.piped {
			return false
		}
	case toolstest.DropAfterCommit, toolstest.CloseBeforeReading, toolstest.CachedError, toolstest.SlowCommit,
		toolstest.LaggingQuery, toolstest.TruncatedAnswer:
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	r.order = o
	return true
}

// Excuse implements toolstest.Excuser.
func (r *remote) Excuse(f toolstest.Fault) string {
	switch f {
	case toolstest.InProgress:
		return "MCP without tasks has no answer \"in progress\""
	case toolstest.ForeignOwner:
		return "its effects have no names that we choose"
	case toolstest.Redirect:
		return "a pipe points nowhere else"
	case toolstest.ThrottleSeconds, toolstest.ThrottleDate:
		return "a server at a pipe has no way to ask for a delay"
	case toolstest.DropAfterCommit, toolstest.CloseBeforeReading, toolstest.CachedError, toolstest.SlowCommit,
		toolstest.LaggingQuery, toolstest.TruncatedAnswer:
	}
	return ""
}

// Advance implements toolstest.Remote.
func (r *remote) Advance(d time.Duration) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.now += d
	for _, e := range r.seen {
		if e.due > 0 && e.due <= r.now {
			e.effects, e.due = e.effects+1, 0
		}
	}
}

// Arrivals implements toolstest.Remote.
func (r *remote) Arrivals(id protocol.OperationID) int {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.of(string(id)).arrivals
}

// Effects implements toolstest.Remote.
func (r *remote) Effects(id protocol.OperationID) int {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.of(string(id)).effects
}

// of returns the record of an operation. mu must be held.
func (r *remote) of(id string) *effect {
	if r.seen[id] == nil {
		r.seen[id] = &effect{}
	}
	return r.seen[id]
}

// The header that tells the relay what to do with its pipes after the response.
const (
	then     = "X-Then"
	thenExit = "exit" // exit with no response or a partial one
)

func (r *remote) ServeHTTP(w http.ResponseWriter, req *http.Request) {
	if strings.HasPrefix(req.URL.Path, "/elsewhere") {
		panic("a redirect was followed")
	}
	var m message
	if err := json.NewDecoder(req.Body).Decode(&m); err != nil {
		w.WriteHeader(http.StatusAccepted) // the end of a session
		return
	}
	switch {
	case m.Method == "initialize":
		w.Header().Set("Mcp-Session-Id", "s")
		answerJSON(w, initialized(m.ID))
	case m.Method == "tools/list":
		answerJSON(w, noTools(m.ID))
	case m.Method != "tools/call":
		w.WriteHeader(http.StatusAccepted)
	case m.Params.Name == "find":
		var id string
		_ = json.Unmarshal(m.Params.Arguments["op"], &id)
		answerJSON(w, result(m.ID, r.find(id)))
	case m.Params.Name == "all":
		var from int64 // a whole placeholder keeps its type
		if err := json.Unmarshal(m.Params.Arguments["from"], &from); err != nil {
			answerJSON(w, failure(m, -32602))
			return
		}
		var after string
		_ = json.Unmarshal(m.Params.Arguments["after"], &after)
		answerJSON(w, result(m.ID, r.all(after)))
	default:
		r.effect(w, req, m)
	}
}

// all returns a list page with one effect.
func (r *remote) all(after string) string {
	r.mu.Lock()
	defer r.mu.Unlock()
	for _, id := range slices.Sorted(maps.Keys(r.seen)) {
		if id > after && r.seen[id].effects > 0 {
			return fmt.Sprintf(`{"items":[{"op":%q,"id":"e1"}],"next":%q}`, id, id)
		}
	}
	return `{"items":[]}`
}

func (r *remote) find(id string) string {
	r.mu.Lock()
	defer r.mu.Unlock()
	if page := r.of(id).page; page != "" {
		return page
	}
	if e := r.of(id); e.effects > 0 && r.now >= e.visible {
		return `{"item":{"id":"e1"}}`
	}
	return `{"item":null}`
}

// effect handles a call and applies the armed fault.
func (r *remote) effect(w http.ResponseWriter, req *http.Request, m message) {
	id, _ := m.Params.Meta[mcptool.MetaOperationID].(string)
	r.mu.Lock()
	o := r.order
	r.order = toolstest.Order{}
	e := r.of(id)
	e.arrivals++
	switch o.Fault {
	case toolstest.CloseBeforeReading, toolstest.Redirect, toolstest.ThrottleSeconds, toolstest.ThrottleDate:
	case toolstest.InvalidRequest, toolstest.UnreadableRejection, toolstest.NullResult, toolstest.ExpiredSession:
	case toolstest.PendingState, toolstest.UnknownState:
	case toolstest.FailedQuery:
		e.effects, e.page = e.effects+1, `{"ok":false}`
	case toolstest.PartialList:
		e.effects, e.page = e.effects+1, `{"item":null,"has_more":true}`
	case toolstest.SlowCommit:
		e.due = r.now + o.For
	case toolstest.LaggingQuery:
		e.effects, e.visible = e.effects+1, r.now+o.For
	default:
		e.effects++
	}
	r.mu.Unlock()
	if o.Fault == "" {
		answerJSON(w, result(m.ID, `{"id":"e1"}`))
		return
	}
	defer o.Struck()
	switch o.Fault {
	case toolstest.InvalidRequest:
		answerJSON(w, rpcError(m, -32602, "Invalid arguments for tool effect: amount"))
	case toolstest.InvalidResult:
		answerJSON(w, rpcError(m, -32602, invalidResult))
	case toolstest.PendingState:
		answerJSON(w, rawResult(m, `{"resultType":"task","status":"working","content":[]}`))
	case toolstest.UnknownState:
		answerJSON(w, rawResult(m, `{"resultType":"deferred","content":[]}`))
	case toolstest.ErrorAfterEffect:
		answerJSON(w, rawResult(m, upstreamTimeout))
	case toolstest.UnreadableRejection:
		answerJSON(w, rawResult(m, `{"content":[],"isError":true,"isError":false}`))
	case toolstest.NullResult:
		answerJSON(w, rawResult(m, "null"))
	case toolstest.ExpiredSession:
		sessionNotFound(w, http.StatusNotFound)
	case toolstest.LargeResult:
		answerJSON(w, result(m.ID, `{"data":"`+strings.Repeat("x", toolstest.LargeResultSize)+`"}`))
	case toolstest.CachedError:
		answerJSON(w, failure(m, -32603))
	case toolstest.SlowCommit:
		o.Struck()
		select {
		case <-req.Context().Done():
		case <-r.over:
			panic(http.ErrAbortHandler)
		}
	case toolstest.Redirect:
		w.Header().Set("Location", r.url+"/elsewhere")
		w.WriteHeader(http.StatusTemporaryRedirect)
	case toolstest.ThrottleSeconds:
		w.Header().Set("Retry-After", strconv.Itoa(int(o.For/time.Second)))
		w.WriteHeader(http.StatusTooManyRequests)
	case toolstest.ThrottleDate:
		now := time.Now().UTC().Truncate(time.Second).Add(-time.Hour) // simulate clock skew
		w.Header().Set("Date", now.Format(http.TimeFormat))
		w.Header().Set("Retry-After", now.Add(o.For).Format(http.TimeFormat))
		w.WriteHeader(http.StatusTooManyRequests)
	case toolstest.TruncatedAnswer:
		r.breakOff(w, result(m.ID, `{"id":"e1"}`)[:40])
	default:
		r.breakOff(w, "")
	}
}

// breakOff ends the connection or the process after a partial response.
func (r *remote) breakOff(w http.ResponseWriter, part string) {
	if r.piped {
		w.Header().Set(then, thenExit)
		answerJSON(w, part)
		return
	}
	if part != "" {
		w.Header().Set("Content-Length", "1000")
		answerJSON(w, part)
		_ = http.NewResponseController(w).Flush()
	}
	panic(http.ErrAbortHandler)
}

// relay is the child process: a stdio server that forwards each message to url. A hanging call does
// not block the others.
func relay(url string) {
	in := bufio.NewScanner(os.Stdin)
	for in.Scan() {
		go pass(url, in.Text())
	}
}

func pass(url, line string) {
	client := &http.Client{Transport: &http.Transport{DisableKeepAlives: true}}
	resp, err := client.Post(url, "application/json", strings.NewReader(line))
	if err != nil {
		return // never respond
	}
	body, err := io.ReadAll(resp.Body)
	_ = resp.Body.Close()
	switch {
	case err != nil:
	case resp.Header.Get(then) == thenExit:
		_, _ = os.Stdout.Write(body)
		os.Exit(1)
	case len(body) > 0:
		_, _ = fmt.Fprintf(os.Stdout, "%s\n", body)
	}
}
