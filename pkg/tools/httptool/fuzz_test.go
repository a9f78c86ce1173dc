package httptool

import (
	"bufio"
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"io"
	"net"
	"net/http"
	"net/textproto"
	"strings"
	"testing"
	"time"

	"github.com/leasehold/leasehold/pkg/internal/rejection"
	"github.com/leasehold/leasehold/pkg/protocol"
	"github.com/leasehold/leasehold/pkg/tools"
	"github.com/leasehold/leasehold/pkg/tools/internal/verdict"
	"github.com/leasehold/leasehold/pkg/tools/sendonce"
)

// fuzzTool returns a tool of the given class, optionally with two rules that read the body.
func fuzzTool(t testing.TB, url string, class tools.Class, rules bool) querier {
	t.Helper()
	cfg := defaults()
	cfg.URL, cfg.RemoteID = url, "/id"
	cfg.Query = &Query{}
	cfg.Query.URL = url
	cfg.Capabilities.Class, cfg.KeepAlive = string(class), 0
	switch class {
	case tools.ClassIdempotencyKey:
		cfg.Capabilities.Retention = 24 * time.Hour
	case tools.ClassDeterministicID:
		cfg.Key.Field = "id"
	case tools.ClassOperationQuery, tools.ClassNone:
	}
	if rules {
		cfg.Answers = []Rule{
			{Status: []int{200}, Pointer: "/state", In: []string{"FAILED"}, Means: string(tools.Rejected)},
			{Status: []int{409}, Pointer: "/error/code", In: []string{"in_flight"}, Means: string(tools.InProgress)},
		}
	}
	a, _, err := newAdapter(cfg)
	if err != nil {
		t.Fatal(err)
	}
	made := a.(querier)
	t.Cleanup(func() { _ = made.Close() })
	return made
}

func fuzzRequest(t testing.TB, attempt int) tools.Request {
	t.Helper()
	const run = "0197f5d2-7d8e-4a43-9d2b-1f2c3d4e5f60"
	id, err := protocol.ParseRunID(run)
	if err != nil {
		t.Fatal(err)
	}
	return tools.Request{
		OperationID: "acme/" + run + "/charge/1", RunID: id, StepID: "charge", Tool: "test.tool",
		Body: json.RawMessage(`{}`), Digest: protocol.Digest([]byte(`{}`)), Attempt: attempt,
	}
}

// FuzzJudgeAnswer checks that only a complete response with a conclusive status resolves an
// operation. A lost or truncated response, a server error or a redirect is unknown, never rejected.
func FuzzJudgeAnswer(f *testing.F) {
	bodies := []string{``, `{}`, `{"state":"FAILED"}`, `{"state":"FAIL`, `{"id":"x","error":{"code":"in_flight"}}`, `null`, "\xff", `<html>`}
	for i, status := range []int{0, 200, 201, 202, 204, 301, 307, 400, 401, 404, 409, 412, 422, 425, 429, 500, 502, 503, 504, 599} {
		for flags := range uint8(64) {
			f.Add(status, []byte(bodies[(i+int(flags))%len(bodies)]), "120", "application/json", flags, uint8(1+i%2))
		}
	}
	classes := []tools.Class{tools.ClassIdempotencyKey, tools.ClassDeterministicID, tools.ClassOperationQuery}
	made := make(map[bool][]querier)
	for _, rules := range []bool{false, true} {
		for _, class := range classes {
			made[rules] = append(made[rules], fuzzTool(f, "http://127.0.0.1/", class, rules))
		}
	}
	f.Fuzz(func(t *testing.T, status int, body []byte, retry, contentType string, flags, attempt uint8) {
		x := sendonce.Exchange{
			Sent: flags&1 == 0, Status: status, Body: body, Oversized: flags&4 != 0, Undelimited: flags&8 != 0, Proxied: flags&32 != 0,
			Header: http.Header{"Retry-After": {retry}, "Content-Type": {contentType}}, Began: time.Unix(1e9, 0),
		}
		if flags&2 != 0 || !x.Sent {
			x.Err = errors.New("connection reset")
			x.Unprocessed = x.Sent && flags&16 != 0
		}
		for _, rules := range []bool{false, true} {
			for _, a := range made[rules] {
				req := fuzzRequest(t, int(attempt))
				v, err := a.values(req)
				if err != nil {
					t.Fatal(err)
				}
				wantFactsOnly(t, a.decode(x).Exchange, a.judgeCall(a.decode(x), v, req), rules)
				wantQueryFactsOnly(t, a.decode(x).Exchange, a.query.judgeQuery(a.decode(x), v, queryByHTTP))
			}
		}
	})
}

func wantFactsOnly(t *testing.T, x sendonce.Exchange, o tools.Outcome, rules bool) {
	t.Helper()
	wantShape(t, o)
	fact := o.Kind == tools.Succeeded || o.Kind == tools.Rejected
	whole := !x.Oversized && json.Valid(x.Body)
	switch {
	case o.Kind == tools.NotSent && x.Sent:
		t.Fatalf("%+v was sent, and is called %s", x, o.Kind)
	case !x.Sent && o.Kind != tools.NotSent:
		t.Fatalf("%+v was not sent, and is called %s", x, o.Kind)
	case x.Err != nil && x.Sent && !x.Unprocessed && o.Kind != tools.Unknown:
		t.Fatalf("%+v got no whole answer, and is called %s", x, o.Kind)
	case fact && (x.Status < 200 || x.Status >= 500 || x.Status >= 300 && x.Status < 400):
		t.Fatalf("%+v says nothing about the effect, and is called %s", x, o.Kind)
	case o.Kind == tools.Rejected && x.Status < 400 && !(rules && x.Status == 200 && whole):
		t.Fatalf("%+v is called a refusal", x)
	case o.Kind == tools.Succeeded && x.Status >= 400:
		t.Fatalf("%+v is called a success", x)
	case x.Proxied && x.Err == nil && !rules && (o.Kind == tools.Rejected || o.Kind == tools.NotExecuted || o.Kind == tools.KeyConflict):
		t.Fatalf("%+v may be the proxy's own, and is called %s", x, o.Kind)
	case x.Proxied && o.Kind == tools.Succeeded && len(x.Body) > 0 && !whole:
		t.Fatalf("%+v may be a filter's page, and is called %s", x, o.Kind)
	case rules && fact && x.Status < 300 && !whole:
		t.Fatalf("%+v cannot be read, and is called %s", x, o.Kind)
	}
}

func wantQueryFactsOnly(t *testing.T, x sendonce.Exchange, o tools.Outcome) {
	t.Helper()
	wantShape(t, o)
	switch o.Kind {
	case tools.NotSent, tools.NotExecuted, tools.Rejected:
		t.Fatalf("%+v: a question is called %s", x, o.Kind)
	case tools.Absent:
		if x.Err != nil || (x.Status != http.StatusNotFound || x.Proxied) && !(showsEffect(x.Status) && isEmptyList(verdict.Complete(x.Body))) {
			t.Fatalf("%+v is called %s", x, o.Kind)
		}
	case tools.Succeeded:
		if x.Err != nil || x.Status < 200 || x.Status > 299 {
			t.Fatalf("%+v is called %s", x, o.Kind)
		}
	case tools.InProgress, tools.KeyConflict, tools.Unknown:
	}
}

func wantShape(t *testing.T, o tools.Outcome) {
	t.Helper()
	if o.Detail == "" || o.RetryAfter < 0 || o.RetryAfter > rejection.MaxRetryAfter || o.Result != nil && !json.Valid(o.Result) {
		t.Fatalf("outcome %+v", o)
	}
}

// FuzzAnswerOnTheWire has a server send arbitrary bytes and close. The outcome may be rejected or
// succeeded only if a second parser finds the same complete response in those bytes.
func FuzzAnswerOnTheWire(f *testing.F) {
	for _, s := range []string{
		"HTTP/1.1 200 OK\r\nContent-Length: 2\r\n\r\n{}",
		"HTTP/1.1 422 No\r\nContent-Length: 2\r\n\r\n{}",
		"HTTP/1.1 422 No\r\nContent-Length: 20\r\n\r\n{}",
		"HTTP/1.1 400 No\r\nTransfer-Encoding: chunked\r\n\r\n2\r\n{}\r\n0\r\n\r\n",
		"HTTP/1.1 400 No\r\nTransfer-Encoding: chunked\r\n\r\n2\r\n{}\r\n",
		"HTTP/1.1 100 Continue\r\n\r\nHTTP/1.1 201 Created\r\nContent-Length: 0\r\n\r\n",
		"HTTP/1.1 400 No\r\nContent-Le", "HTTP/1.1 404 Not Found\r\n\r\n", "HTTP/1.0 404 No\r\nContent-Type: application/json\r\n\r\n{\"a",
		"HTTP/1.1 101 Switching Protocols\r\nUpgrade: x\r\nConnection: upgrade\r\n\r\n", "HTTP/2 400\r\n\r\n", "\x00", "",
		"HTTP/1.1 500 Oops\r\nContent-Length: 0\r\n\r\n", "HTTP/1.1 302 Found\r\nLocation: /x\r\nContent-Length: 0\r\n\r\n",
		"HTTP/1.1 200 OK\r\nContent-Length: 2\r\nContent-Length: 3\r\n\r\n{}x", "HTTP/1.1 400 No\r\nContent-Length: -1\r\n\r\n",
	} {
		f.Add([]byte(s))
	}
	server := newWire(f)
	a := fuzzTool(f, "http://"+server.Addr().String()+"/", tools.ClassIdempotencyKey, false)
	f.Fuzz(func(t *testing.T, reply []byte) {
		server.reply <- reply
		ctx, cancel := context.WithTimeout(t.Context(), 10*time.Second)
		defer cancel()
		o := a.Call(ctx, fuzzRequest(t, 1))
		if o.Kind != tools.Succeeded && o.Kind != tools.Rejected {
			return
		}
		status, whole := readAnswer(reply)
		if !whole || o.Kind == tools.Succeeded && status/100 != 2 || o.Kind == tools.Rejected && status/100 != 4 {
			t.Fatalf("%q (status %d, whole %t) is called %s: %s", reply, status, whole, o.Kind, o.Detail)
		}
	})
}

// readAnswer parses the first final response in raw.
func readAnswer(raw []byte) (status int, whole bool) {
	r := bufio.NewReader(bytes.NewReader(raw))
	for {
		resp, err := http.ReadResponse(r, &http.Request{Method: http.MethodPost})
		if err != nil {
			return 0, false
		}
		if resp.StatusCode < 200 {
			continue
		}
		_, err = io.Copy(io.Discard, resp.Body)
		_ = resp.Body.Close()
		return resp.StatusCode, err == nil
	}
}

// wire is a server that reads one request per connection, sends the next reply and closes.
type wire struct {
	net.Listener
	reply chan []byte
}

func newWire(f *testing.F) *wire {
	f.Helper()
	var listen net.ListenConfig
	l, err := listen.Listen(f.Context(), "tcp", "127.0.0.1:0")
	if err != nil {
		f.Fatal(err)
	}
	w := &wire{Listener: l, reply: make(chan []byte, 1)}
	done := make(chan struct{})
	go func() {
		defer close(done)
		for {
			conn, err := l.Accept()
			if err != nil {
				return
			}
			w.serve(conn)
		}
	}()
	f.Cleanup(func() { _ = l.Close(); <-done })
	return w
}

func (w *wire) serve(conn net.Conn) {
	defer conn.Close()
	_ = conn.SetDeadline(time.Now().Add(10 * time.Second))
	r := textproto.NewReader(bufio.NewReader(conn))
	length := 0
	if _, err := r.ReadLine(); err != nil {
		return
	}
	head, err := r.ReadMIMEHeader()
	if err != nil {
		return
	}
	if strings.TrimSpace(head.Get("Content-Length")) == "2" {
		length = 2
	}
	_, _ = io.CopyN(io.Discard, r.R, int64(length))
	_, _ = conn.Write(<-w.reply)
}
