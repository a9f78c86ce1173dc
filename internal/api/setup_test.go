package api_test

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"iter"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/getkin/kin-openapi/openapi3"
	"github.com/getkin/kin-openapi/openapi3filter"
	"github.com/getkin/kin-openapi/routers"
	"github.com/getkin/kin-openapi/routers/gorillamux"

	"github.com/leasehold/leasehold/internal/access"
	"github.com/leasehold/leasehold/internal/api"
	"github.com/leasehold/leasehold/internal/control"
	"github.com/leasehold/leasehold/internal/testutil/ledgertest"
	"github.com/leasehold/leasehold/internal/testutil/pgtest"
	"github.com/leasehold/leasehold/pkg/client"
	"github.com/leasehold/leasehold/pkg/protocol"
	"github.com/leasehold/leasehold/pkg/tools"
)

func TestMain(m *testing.M) { pgtest.Main(m) }

var (
	mail   = tools.Capabilities{Class: tools.ClassNone, MaxRequestMS: 1}
	charge = tools.Capabilities{Class: tools.ClassIdempotencyKey, Query: true, RetentionMS: 86_400_000, MaxRequestMS: 1000, SettleMS: 500}
	wire   = tools.Capabilities{Class: tools.ClassNone, MaxRequestMS: 1, Approval: true}
	two    = tools.Capabilities{Class: tools.ClassNone, MaxRequestMS: 1, SecondPerson: true}
)

// people maps tokens to users.
var people = map[string]access.Person{
	"shop":   {Name: "shop", Role: access.Submitter},
	"mailer": {Name: "mailer", Role: access.Submitter, Scope: access.Scope{UnmaskOwn: true}},
	"vera":   {Name: "vera", Role: access.Viewer},
	"otto":   {Name: "otto", Role: access.Operator},
	"olga":   {Name: "olga", Role: access.Operator},
	"ada":    {Name: "ada", Role: access.Admin},
}

// scene is an API on a test ledger. It validates all traffic against the OpenAPI document.
type scene struct {
	*ledgertest.Scene

	t      *testing.T
	server *httptest.Server
	doc    *openapi3.T
	router routers.Router

	mu   sync.Mutex
	seen map[string]int // response counts by operation
}

func setup(t *testing.T, change func(*api.Options)) *scene {
	t.Helper()
	s := &scene{Scene: ledgertest.New(t), t: t, seen: map[string]int{}}
	o := api.Options{
		Version: "test",
		Who: func(r *http.Request) (access.Person, bool) {
			p, ok := people[strings.TrimPrefix(r.Header.Get("Authorization"), "Bearer ")]
			return p, ok
		},
		Control: control.New(s.Operator, control.Options{Tools: []control.Tool{
			{Name: "charge", Kind: "http", Slots: 20, Capabilities: charge, Recovery: "query, if absent resend"},
			{Name: "mail", Kind: "http", Slots: 5, Capabilities: mail, Recovery: "person"},
		}}),
	}
	if change != nil {
		change(&o)
	}
	a, err := api.New(o)
	if err != nil {
		t.Fatal(err)
	}
	raw, err := a.OpenAPI()
	if err != nil {
		t.Fatal(err)
	}
	if s.doc, err = openapi3.NewLoader().LoadFromData(raw); err != nil {
		t.Fatal(err)
	}
	if err := s.doc.Validate(t.Context()); err != nil {
		t.Fatalf("the document is none of OpenAPI: %v", err)
	}
	// The document allows for the members of later releases. This release must describe all of its own.
	for _, schema := range s.doc.Components.Schemas {
		if extra := &schema.Value.AdditionalProperties; len(schema.Value.Properties) > 0 && extra.Has == nil && extra.Schema == nil {
			extra.Has = new(false)
		}
	}
	s.server = httptest.NewServer(a)
	t.Cleanup(s.server.Close)
	s.doc.Servers = openapi3.Servers{{URL: s.server.URL}}
	if s.router, err = gorillamux.NewRouter(s.doc); err != nil {
		t.Fatal(err)
	}
	return s
}

// RoundTrip validates each request and response against the OpenAPI document.
func (s *scene) RoundTrip(r *http.Request) (*http.Response, error) {
	var asked []byte
	if r.Body != nil {
		asked, _ = io.ReadAll(r.Body)
		r.Body = io.NopCloser(bytes.NewReader(asked))
	}
	resp, err := s.server.Client().Transport.RoundTrip(r)
	if err != nil {
		return nil, err
	}
	answered, err := io.ReadAll(resp.Body)
	_ = resp.Body.Close()
	if err != nil {
		return nil, err
	}
	resp.Body = io.NopCloser(bytes.NewReader(answered))
	route, params, err := s.router.FindRoute(r)
	if err != nil {
		if resp.StatusCode != http.StatusUnauthorized && resp.StatusCode != http.StatusNotFound && resp.StatusCode != http.StatusMethodNotAllowed && !strings.HasSuffix(r.URL.Path, "/openapi.json") {
			s.t.Errorf("%s %s is answered with %d and is not in the document: %v", r.Method, r.URL, resp.StatusCode, err)
		}
		return resp, nil
	}
	r = r.Clone(r.Context())
	r.Body = io.NopCloser(bytes.NewReader(asked))
	in := &openapi3filter.RequestValidationInput{
		Request: r, PathParams: params, Route: route,
		Options: &openapi3filter.Options{AuthenticationFunc: openapi3filter.NoopAuthenticationFunc, IncludeResponseStatus: true},
	}
	if resp.StatusCode == http.StatusOK {
		if err := openapi3filter.ValidateRequest(r.Context(), in); err != nil {
			s.t.Errorf("%s %s is taken, and the document refuses it: %v", r.Method, r.URL, err)
		}
		s.mu.Lock()
		s.seen[route.Operation.OperationID]++
		s.mu.Unlock()
	}
	// The validator cannot decode events.
	in.Options.ExcludeResponseBody = resp.Header.Get("Content-Type") == "text/event-stream"
	for line := range bytes.Lines(answered) {
		if data, ok := bytes.CutPrefix(line, []byte("data:")); ok {
			var event map[string]any
			_ = json.Unmarshal(data, &event)
			if err := s.doc.Components.Schemas["TaskEvent"].Value.VisitJSON(event); err != nil {
				s.t.Errorf("an event of %s does not fit the document: %v", r.URL, err)
			}
		}
	}
	out := &openapi3filter.ResponseValidationInput{RequestValidationInput: in, Status: resp.StatusCode, Header: resp.Header, Options: in.Options}
	out.SetBodyBytes(answered)
	if err := openapi3filter.ValidateResponse(r.Context(), out); err != nil {
		s.t.Errorf("%s %s is not answered as the document says: %v\n%s", r.Method, r.URL, err, answered)
	}
	return resp, nil
}

// as returns a client for the named user.
func (s *scene) as(person string) *client.Client {
	s.t.Helper()
	c, err := client.New(s.server.URL, client.WithToken(person), client.WithHTTPClient(&http.Client{Transport: s}))
	if err != nil {
		s.t.Fatal(err)
	}
	return c
}

// said is a raw response.
type said struct {
	status int
	body   string
	header http.Header
}

// say sends a raw request as the named user. body is JSON or empty.
func (s *scene) say(person, method, path, body string, change func(*http.Request)) said {
	s.t.Helper()
	ctx, stop := context.WithTimeout(s.t.Context(), time.Minute)
	defer stop()
	r, err := http.NewRequestWithContext(ctx, method, s.server.URL+path, strings.NewReader(body))
	if err != nil {
		s.t.Fatal(err)
	}
	if body != "" {
		r.Header.Set("Content-Type", "application/json")
	}
	if person != "" {
		r.Header.Set("Authorization", "Bearer "+person)
	}
	if change != nil {
		change(r)
	}
	resp, err := s.RoundTrip(r)
	if err != nil {
		s.t.Fatal(err)
	}
	defer resp.Body.Close()
	b, _ := io.ReadAll(resp.Body)
	return said{resp.StatusCode, string(b), resp.Header}
}

// reader follows a task through the Go client, as a submitter.
type reader struct {
	t    *testing.T
	next func() (client.TaskEvent, error, bool)
	last client.TaskEvent
}

func (s *scene) follow(task protocol.TaskID, cursor string) *reader {
	s.t.Helper()
	return s.followWith((*client.Client).TaskEvents, task, cursor)
}

type eventSource func(*client.Client, context.Context, protocol.TaskID, string) iter.Seq2[client.TaskEvent, error]

func (s *scene) followWith(events eventSource, task protocol.TaskID, cursor string) *reader {
	s.t.Helper()
	c, err := client.New(s.server.URL, client.WithToken("shop"))
	if err != nil {
		s.t.Fatal(err)
	}
	ctx, cancel := context.WithTimeout(s.t.Context(), time.Minute)
	next, stop := iter.Pull2(events(c, ctx, task, cursor))
	s.t.Cleanup(func() { cancel(); stop() })
	return &reader{t: s.t, next: next}
}

// expect requires the next events, each by the start of its description.
func (r *reader) expect(events ...string) {
	r.t.Helper()
	for _, want := range events {
		e, err, ok := r.next()
		got := strings.TrimSpace(e.Type + " " + string(e.StepID))
		switch {
		case !ok:
			got = "nothing"
		case e.Type == "text":
			got += fmt.Sprintf(" %d %s", e.Offset, e.Text)
		case e.Turn != nil:
			got += fmt.Sprintf(" final=%v %s%s", e.Turn.Final, e.Turn.Text, e.Turn.Note)
		case e.Message != nil:
			got += fmt.Sprintf(" images=%d %s", e.Message.Images, e.Message.Text)
		case e.Value != nil:
			got += fmt.Sprintf(" %s=%s", e.Value.Name, e.Value.Data)
		case e.Step != nil:
			got += fmt.Sprintf(" %s %s", e.Step.Kind, e.Step.Status)
		case e.Type == "cause":
			got += fmt.Sprintf(" (%s)", e.Cause)
		case e.Result != nil:
			got += " " + string(e.Result.Status)
		case e.Type == "run":
			got += fmt.Sprint(" fresh=", e.Fresh)
		}
		r.last = e
		if err != nil || !strings.HasPrefix(got, want) {
			r.t.Fatalf("got %q, %v; want %q", got, err, want)
		}
	}
}
