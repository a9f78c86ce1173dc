package usercall_test

import (
	"context"
	"fmt"
	"io"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync"
	"sync/atomic"
	"testing"

	"golang.org/x/sync/errgroup"

	"github.com/leasehold/leasehold/internal/tool/usercall"
	"github.com/leasehold/leasehold/pkg/tools"
	"github.com/leasehold/leasehold/pkg/tools/sendonce"
)

// adapter makes some requests, and reports kind whatever became of them.
type adapter struct {
	kind     tools.Kind
	requests func(context.Context)
}

func (a adapter) Call(ctx context.Context, _ tools.Request) tools.Outcome {
	a.requests(ctx)
	return tools.Outcome{Kind: a.kind}
}

// service drops the first request for /lost, and answers those for /pair only in twos. The client gives up a request for
// /cancelled once that has arrived.
type service struct {
	t      *testing.T
	url    string
	client *http.Client
	// giveUp has the function that cancels that request.
	giveUp chan context.CancelFunc
}

func startService(t *testing.T, client string) service {
	t.Helper()
	var lost atomic.Bool
	pair, giveUp := make(chan struct{}), make(chan context.CancelFunc, 1)
	server := httptest.NewUnstartedServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		_, _ = io.Copy(io.Discard, r.Body)
		if r.URL.RawQuery == "hints" {
			w.WriteHeader(http.StatusEarlyHints)
			w.WriteHeader(http.StatusEarlyHints)
		}
		if r.URL.Path == "/lost" && !lost.Swap(true) {
			panic(http.ErrAbortHandler)
		}
		if r.URL.Path == "/cancelled" {
			(<-giveUp)() // send has put it there before the request
			select {
			case <-r.Context().Done():
			case <-t.Context().Done():
			}
		}
		if r.URL.Path == "/pair" {
			select {
			case pair <- struct{}{}:
			case <-pair:
			case <-t.Context().Done():
			}
		}
		w.WriteHeader(http.StatusTooManyRequests)
	}))
	server.EnableHTTP2 = strings.HasSuffix(client, "2")
	server.StartTLS()
	t.Cleanup(server.Close)
	s := service{t, server.URL, server.Client(), giveUp}
	if transport, ok := s.client.Transport.(*http.Transport); ok && strings.HasPrefix(client, "sendonce") {
		s.client = sendonce.New(sendonce.Options{TLS: transport.TLSClientConfig, HTTP2: server.EnableHTTP2}).HTTPClient()
	}
	return s
}

// send makes a request such as "POST /lost body".
func (s service) send(ctx context.Context, request string) {
	words := append(strings.Fields(request), "")
	body := map[string]io.Reader{"body": strings.NewReader("x"), "expect": strings.NewReader("x"), "stream": io.MultiReader(strings.NewReader("x"))}[words[2]]
	if words[2] == "untraced" {
		ctx = s.t.Context() //nolint:contextcheck // the reference advises this
	}
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	if words[1] == "/cancelled" {
		s.giveUp <- cancel
	}
	req, err := http.NewRequestWithContext(ctx, words[0], s.url+words[1], body)
	if err != nil {
		s.t.Error(err)
		return
	}
	if words[2] == "key" {
		req.Header.Set("Idempotency-Key", "k")
	}
	if words[2] == "expect" {
		req.Header.Set("Expect", "100-continue")
	}
	if resp, err := s.client.Do(req); err == nil {
		_ = resp.Body.Close()
	}
}

func TestUnansweredWriteOutweighsNoEffect(t *testing.T) {
	t.Parallel()
	const retried, cleanedUp = "POST /lost body, POST /lost body", "PUT /cancelled body, PUT / body, DELETE /"
	resumable := tools.Capabilities{Class: tools.ClassDeterministicID, HeartbeatMS: 60_000}
	for _, c := range []struct {
		name, requests string
		said, want     tools.Kind
		capabilities   tools.Capabilities
		warns          bool
		attempt        int
	}{
		{name: "throttled retry", requests: retried, said: tools.NotExecuted, want: tools.Unknown},
		{name: "rejected retry", requests: "POST /lost stream, POST / stream", said: tools.Rejected, want: tools.Unknown},
		{name: "key without a body", requests: "DELETE /lost key, DELETE / key", said: tools.NotSent, want: tools.Unknown},
		{name: "100 Continue", requests: "POST /lost expect, POST /lost expect", said: tools.NotExecuted, want: tools.Unknown},
		{name: "early hints", requests: "POST /lost?hints body, POST / body", said: tools.NotExecuted, want: tools.Unknown},
		{name: "answer after 100 Continue", requests: "POST / body, POST /?hints expect", said: tools.Rejected, want: tools.Rejected},
		{name: "early hints for a read", requests: "GET /?hints, POST / body, POST / body", said: tools.Rejected, want: tools.Rejected},
		{name: "answered writes", requests: "POST / body, POST / body", said: tools.Rejected, want: tools.Rejected},
		{name: "lost read", requests: "GET /lost, POST / body", said: tools.Rejected, want: tools.Rejected},
		// The trace of this call equals that of TestResponseToAReadDoesNotAnswerAWriteBesideIt.
		{name: "lost read before two writes", requests: "GET /cancelled, POST / body, POST / body", said: tools.Rejected, want: tools.Unknown},
		{name: "the same with an untraced read", requests: "GET /cancelled untraced, POST / body, POST / body", said: tools.Rejected, want: tools.Rejected},
		{name: "lost read before one write", requests: "GET /cancelled, POST / body", said: tools.Rejected, want: tools.Rejected},
		{name: "lost token request", requests: "POST /lost body", said: tools.NotSent, want: tools.NotSent},
		{name: "read-only", requests: retried, said: tools.Rejected, want: tools.Rejected, capabilities: tools.Capabilities{ReadOnly: true}},
		{name: "clean-up", requests: cleanedUp, said: tools.Rejected, want: tools.Unknown},
		{name: "resumable clean-up", requests: cleanedUp, said: tools.Rejected, want: tools.Rejected, capabilities: resumable},
		{name: "resumable throttled clean-up", requests: cleanedUp, said: tools.NotExecuted, want: tools.Unknown, capabilities: resumable},
		{name: "resumable rejected retry", requests: retried, said: tools.Rejected, want: tools.Unknown, capabilities: resumable, attempt: 1},
		{name: "the same in a later attempt", requests: retried, said: tools.Rejected, want: tools.Rejected, capabilities: resumable, attempt: 2},
		{name: "resumable throttled retry", requests: retried, said: tools.NotExecuted, want: tools.Unknown, capabilities: resumable, attempt: 2},
		{name: "success", requests: retried, said: tools.Succeeded, want: tools.Succeeded, warns: true},
		{name: "keyed success", requests: retried, said: tools.Succeeded, want: tools.Succeeded, capabilities: tools.Capabilities{Class: tools.ClassIdempotencyKey}},
	} {
		for _, client := range []string{"http1", "http2", "sendonce1", "sendonce2"} {
			t.Run(fmt.Sprint(c.name, " by ", client), func(t *testing.T) {
				t.Parallel()
				s := startService(t, client)
				tool := tools.Tool{Capabilities: c.capabilities, Adapter: adapter{c.said, func(ctx context.Context) {
					for request := range strings.SplitSeq(c.requests, ", ") {
						s.send(ctx, request)
					}
				}}}
				var log strings.Builder
				o := usercall.Traced(tool, slog.New(slog.NewTextHandler(&log, nil)))(t.Context(), tools.Request{Attempt: c.attempt})
				if o.Kind != c.want || (log.Len() > 0) != c.warns || o.Kind == tools.Unknown && !strings.Contains(o.OwnDetail, "no response") {
					t.Errorf("the outcome is %+v, want %s; the log is %q", o, c.want, &log)
				}
			})
		}
	}
}

func TestIdleConnectionShowsTheAnswerAfterAnInterimResponse(t *testing.T) {
	t.Parallel()
	s := startService(t, "http1")
	tool := tools.Tool{Adapter: adapter{tools.Rejected, func(ctx context.Context) {
		s.send(ctx, "POST / expect")
		s.send(ctx, "POST / expect")
	}}}
	if o := usercall.Traced(tool, nil)(t.Context(), tools.Request{}); o.Kind != tools.Rejected {
		t.Errorf("the outcome is %+v", o)
	}
}

func TestAnsweredParallelWritesKeepTheirRejection(t *testing.T) {
	t.Parallel()
	s := startService(t, "http1")
	tool := tools.Tool{Adapter: adapter{tools.Rejected, func(ctx context.Context) {
		var requests sync.WaitGroup
		for range 8 {
			requests.Go(func() { s.send(ctx, "POST /pair body") })
		}
		requests.Wait()
	}}}
	if o := usercall.Traced(tool, nil)(t.Context(), tools.Request{}); o.Kind != tools.Rejected {
		t.Errorf("the outcome is %+v", o)
	}
}

func TestResumableFunctionMayRejectAfterCancellingParallelWrites(t *testing.T) {
	t.Parallel()
	var arrived sync.WaitGroup
	arrived.Add(3)
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if _, _ = io.Copy(io.Discard, r.Body); r.Method != http.MethodPut {
			return
		}
		arrived.Done()
		arrived.Wait()
		if r.URL.Path != "/bad" {
			<-r.Context().Done()
		}
		w.WriteHeader(http.StatusBadRequest)
	}))
	t.Cleanup(server.Close)
	s := service{t: t, url: server.URL, client: server.Client()}
	tool := tools.Tool{Capabilities: tools.Capabilities{HeartbeatMS: 60_000}, Adapter: adapter{tools.Rejected, func(ctx context.Context) {
		group, parts := errgroup.WithContext(ctx)
		for _, path := range []string{"/1", "/bad", "/3"} {
			group.Go(func() error {
				s.send(parts, "PUT "+path+" body")
				return io.ErrUnexpectedEOF
			})
		}
		_ = group.Wait()
		s.send(ctx, "DELETE /")
	}}}
	if o := usercall.Traced(tool, nil)(t.Context(), tools.Request{Attempt: 1}); o.Kind != tools.Rejected {
		t.Errorf("the outcome is %+v", o)
	}
}

func TestResponseToAReadDoesNotAnswerAWriteBesideIt(t *testing.T) {
	t.Parallel()
	reading, writing := make(chan struct{}), make(chan struct{})
	server := httptest.NewServer(http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) {
		switch r.URL.Path {
		case "/read":
			close(reading)
			<-writing
		case "/lost":
			close(writing)
			panic(http.ErrAbortHandler)
		}
	}))
	t.Cleanup(server.Close)
	s := service{t: t, url: server.URL, client: server.Client()}
	tool := tools.Tool{Adapter: adapter{tools.Rejected, func(ctx context.Context) {
		var read sync.WaitGroup
		read.Go(func() { s.send(ctx, "GET /read") })
		<-reading
		s.send(ctx, "POST /lost body")
		read.Wait()
		s.send(ctx, "POST / body")
	}}}
	if got := usercall.Traced(tool, slog.New(slog.DiscardHandler))(t.Context(), tools.Request{}); got.Kind != tools.Unknown {
		t.Errorf("the outcome is %s", got.Kind)
	}
}

// A Python tool's errors have this form too.
func TestOnlyErrorsLoseTheirQueryValues(t *testing.T) {
	t.Parallel()
	const doc, text = `{"link":"/pay?session=7","error":"401 for /v1?key=k"}`, "401 for /v1?key=k"
	redacted := func(kind tools.Kind) tools.Outcome {
		return usercall.Redacted(t.Context(), tools.Request{}, func(context.Context, tools.Request) tools.Outcome {
			return tools.Outcome{Kind: kind, Detail: text, ErrorText: text, Result: []byte(doc), Answer: []byte(doc)}
		})
	}
	o := redacted(tools.Rejected)
	if strings.Contains(o.Detail+o.ErrorText+string(o.Answer), "key=k") || string(o.Result) != strings.Replace(doc, "key=k", "key=***", 1) {
		t.Errorf("a rejection has %q, %q, %s and %s", o.Detail, o.ErrorText, o.Answer, o.Result)
	}
	if o := redacted(tools.Succeeded); string(o.Result) != doc {
		t.Errorf("a result became %s", o.Result)
	}
}
