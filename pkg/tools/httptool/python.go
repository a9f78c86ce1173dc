package httptool

import (
	"cmp"
	"encoding/json"
	"net/http"
	"net/netip"
	"net/url"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/leasehold/leasehold/pkg/tools"
	"github.com/leasehold/leasehold/pkg/tools/internal/verdict"
	"github.com/leasehold/leasehold/pkg/tools/sendonce"
)

// These constants belong to the preset for functions that `python -m leasehold tools` serves. The outcome is in a response
// header. The body is only the function's result, so the JSON Pointers of data rules and references work as for any other
// tool.
const (
	presetPython    = "python"
	outcomeHeader   = "Leasehold-Outcome"
	signatureHeader = "Leasehold-Signature"
	// remoteIDHeader has the service's id for a job, percent-encoded. The app sends this header, possibly empty, when the
	// function reports that the job is in progress. Later requests for the operation send the id back in the same header.
	remoteIDHeader = "Leasehold-Remote-Id"
	// busyHeader has the number of seconds that a call must wait because its resource is busy.
	busyHeader = "Leasehold-Busy-For"
)

// longestDefaultTimeout keeps a tool with a very long max_request within a claim, which lasts an hour at most.
const longestDefaultTimeout = 50 * time.Minute

func fillPython(cfg *Config) {
	caps := &cfg.Capabilities
	// The Python app cancels a function that runs longer than MaxRequest.
	caps.MaxRequest = cmp.Or(caps.MaxRequest, max(cfg.Timeout, verdict.DefaultMaxRequest))
	cfg.Timeout = cmp.Or(cfg.Timeout, min(caps.MaxRequest, longestDefaultTimeout))
	cfg.Marks = append(slices.Clip(cfg.Marks), Mark{Place{Header: "Leasehold-Limit-Ms"}, strconv.FormatInt(caps.MaxRequest.Milliseconds(), 10)})
	if caps.Attempts > 0 && !caps.ReadOnly {
		// This tool is resent when a query finds no effect, so an earlier attempt must not act after MaxRequest. The
		// header makes the app refuse to start a function that it could not cancel.
		cfg.Marks = append(cfg.Marks, Mark{Place{Header: "Leasehold-Needs-Cancel"}, "1"})
	}
	if q := cfg.Query; q != nil {
		q.Method = cmp.Or(q.Method, http.MethodPost)
		q.URL = cmp.Or(q.URL, cfg.URL+"/lookup")
		q.Body = cmp.Or(q.Body, "${request}")
		caps.Class = cmp.Or(caps.Class, string(tools.ClassOperationQuery))
	}
}

// responseTime returns how long the sender waits beyond the timeout. If the timeout equals max_request, the Python app
// cancels the function just as the sender would give up. The extra time lets the app's response arrive, which says
// whether the function was cancelled or never started.
func responseTime(cfg *Config) time.Duration {
	if cfg.Preset == presetPython && cfg.Timeout == cfg.Capabilities.MaxRequest {
		return 2 * time.Second
	}
	return 0
}

func (s *spec) addPythonConventions() {
	s.python = true
	s.call.conventions = []convention{declaredOutcome(callKinds(), func(status int) bool { return status >= http.StatusBadRequest }), foreignRefusal}
	if s.query != nil {
		s.query.conventions = []convention{declaredOutcome(queryKinds(), func(int) bool { return false })}
		s.query.search = nil // an empty list is a result like any other
	}
}

// declaredOutcome reads the header. A response without it may be a proxy's, and is unknown unless its status decides.
func declaredOutcome(kinds []string, statusDecides func(status int) bool) convention {
	return func(x response) verdict.Rule {
		declared := x.Header.Get(outcomeHeader)
		return builtin("the app", declared != "" || !statusDecides(x.Status), func(*fieldReader) tools.Kind {
			if slices.Contains(kinds, declared) {
				return tools.Kind(declared)
			}
			return tools.Unknown
		})
	}
}

// foreignRefusal turns a rejection without outcomeHeader into "not executed". Such a response comes from another
// server, for example on a wrong port, and says nothing about the request. The rule skips 413 and 422, which the app
// itself sends without the header. It also skips a response that a proxy may have written. Resends are judged like
// first attempts, because "not executed" covers only one attempt.
func foreignRefusal(x response) verdict.Rule {
	kind, _ := byHTTP(x.Status, tools.ClassNone, 1)
	apps := x.Status == http.StatusRequestEntityTooLarge || x.Status == http.StatusUnprocessableEntity
	return builtin("a server that is not the app", kind == tools.Rejected && !apps && !x.Proxied, func(*fieldReader) tools.Kind { return tools.NotExecuted })
}

func (s *spec) addPythonHeaders(hreq sendonce.Request, req tools.Request) {
	if !s.python {
		return
	}
	if req.Signature != "" { // with it, an app of another release refuses what it would misread
		hreq.Header.Set(signatureHeader, req.Signature)
	}
	if req.RemoteID != "" {
		hreq.Header.Set(remoteIDHeader, url.PathEscape(req.RemoteID))
	}
}

// withPythonWait adds to an outcome what the app says about a job that is in progress, or a resource that is busy.
func (s *spec) withPythonWait(o tools.Outcome, header http.Header) tools.Outcome {
	if !s.python {
		return o
	}
	if ids := header.Values(remoteIDHeader); o.Kind == tools.InProgress && len(ids) > 0 {
		id, _ := url.PathUnescape(ids[0]) // a lookup must work without an id
		return verdict.Accepted(id, o.RetryAfter, s.query != nil)
	}
	if seconds, err := strconv.ParseUint(header.Get(busyHeader), 10, 32); err == nil {
		o.RetryAfter = time.Duration(seconds) * time.Second
		setDetail(&o, "the resource is busy")
	}
	return o
}

// isAppError reports whether a response is an error in the words of a Python app, and not of a proxy.
func (s *spec) isAppError(x response) bool {
	return s.python && x.Status >= http.StatusBadRequest && x.Header.Get(outcomeHeader) != ""
}

// cutTraceback removes the traceback from the body of an app's error, so that a workflow cannot show it to a model or a
// customer. A workflow gets that body as the result when the last attempt of a read-only call fails.
func cutTraceback(body []byte) (rest []byte, traceback string) {
	var e struct {
		Error     json.RawMessage
		Traceback string
	}
	if json.Unmarshal(body, &e) != nil || e.Error == nil || e.Traceback == "" {
		return body, ""
	}
	return slices.Concat([]byte(`{"error":`), e.Error, []byte("}")), printable([]byte(e.Traceback))
}

// safeIdle returns how long an idle connection can be reused without the risk that the server has closed it. That is
// zero except for a Python app on loopback, which leaves closing to its callers, even during shutdown. An app on
// another host may be behind a proxy, or its host may fail without closing the connection.
func (s *spec) safeIdle() time.Duration {
	address, err := netip.ParseAddrPort(strings.TrimPrefix(s.call.origin(), "http://"))
	if s.python && err == nil && address.Addr().IsLoopback() {
		return defaultKeepAlive
	}
	return 0
}
