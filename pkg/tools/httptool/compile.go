package httptool

import (
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"slices"
	"strings"
	"time"

	"github.com/leasehold/leasehold/internal/durations"
	"github.com/leasehold/leasehold/pkg/protocol"
	"github.com/leasehold/leasehold/pkg/tools"
	"github.com/leasehold/leasehold/pkg/tools/internal/verdict"
)

// spec is a validated and compiled configuration.
type spec struct {
	call  endpoint
	query *endpoint // nil without a query
	// cancel is nil if the tool does not support cancellation.
	cancel *endpoint
	// poll is nil if the tool does not support polling.
	poll *poll
	// list is nil if the tool does not support listing.
	list *list
	caps tools.Capabilities
	// denies is that of the preset, or nil.
	denies func(response) bool
	// python is set for the function of a Python app.
	python bool
	// perTenant is set if a request has ${tenant}, or a secret of its tenant.
	perTenant bool
	// timeout is how long the sender waits for a response.
	timeout time.Duration

	operationID, runID, key Place
	incarnation, epoch      Place
	keyOf                   func(protocol.OperationID) (string, error)
	marks                   []placed
	evidence                []string // the response headers to store
	replayHeader            string
	remoteIDIsPath          bool
}

// endpoint describes one kind of request and how to classify its responses.
type endpoint struct {
	method      string
	url         template
	secretPath  *credential // nil if the URL is complete
	headers     []param
	ownHeaders  int // how many of the last headers override the tool's
	params      []param
	body        *template // nil sends the operation's request unchanged
	contentType string
	form        bool
	formFields  []param // replaces body

	asks        bool            // set for requests other than the call
	search      *verdict.Search // query only: locates the effect in a response
	owner       owner           // query only: checks ownership; nil skips the check
	rules       []rule
	conventions []convention
	fields      verdict.Fields
}

// compile validates and compiles cfg. It reads no secrets and opens no files or connections.
func compile(cfg *Config) (*spec, error) {
	c := &checker{}
	cfg = cfg.expand(c)
	identity := []string{
		exprOperation, exprRun, exprStep, exprTool, exprKey, exprDigest, exprRequest, exprIncarnation, exprEpoch, exprTenant,
	}
	s := &spec{
		timeout:     durations.Sum(cfg.Timeout, responseTime(cfg)),
		operationID: c.place("operation_id", cfg.OperationID),
		runID:       c.place("run_id", cfg.RunID),
		incarnation: c.place("incarnation", cfg.Incarnation),
		epoch:       c.place("epoch", cfg.Epoch),
		key:         c.place("key", cfg.Key.Place),
		keyOf:       c.key(cfg.Key),
		evidence:    cfg.EvidenceHeaders,
		caps:        cfg.Capabilities.capabilities(cfg.Query != nil, cfg.Cancel != nil),
	}
	s.call = c.endpoint("", endpointConfig{
		method: cfg.Method, url: cfg.URL, headers: cfg.Headers, params: cfg.Params,
		body: cfg.Body, form: cfg.Form, contentType: cfg.ContentType,
		answers: cfg.Answers, remoteID: cfg.RemoteID, result: cfg.Result,
	}, identity, callKinds())
	if cfg.SecretPathEnv+cfg.SecretPathFile != "" {
		var err error
		s.call.secretPath, err = newCredential("secret_path", cfg.SecretPathEnv, cfg.SecretPathFile)
		c.add("url", err)
	}
	if q := cfg.Query; q != nil {
		e := c.endpoint("query.", endpointConfig{
			method: q.Method, url: q.URL,
			headers: q.Headers, params: q.Params,
			body: q.Body, contentType: q.ContentType,
			answers: q.Answers, remoteID: cmp.Or(q.RemoteID, cfg.RemoteID), result: cmp.Or(q.Result, cfg.Result),
		}, append(identity, exprRemote), queryKinds())
		e.asks = true
		c.pointer("query.found", q.Found)
		c.pointer("query.more", q.More)
		e.search = &verdict.Search{Found: q.Found, More: q.More, MissingIsAbsent: q.MissingIsAbsent}
		e.owner = c.owner("query.owner", q.Owner, identity)
		s.query = e.inherit(s.call)
	}
	if cfg.Cancel != nil {
		s.cancel = c.cancel(cfg, append(identity, exprRemote)).inherit(s.call)
	}
	if cfg.Poll != nil {
		s.poll = c.poll(cfg, s.call, identity)
		s.caps.Polls = true
		s.evidence = append(slices.Clone(s.evidence), s.poll.headers...)
	}
	if cfg.List != nil {
		s.list = c.list(cfg, s.call)
	}
	for i, name := range cfg.EvidenceHeaders {
		c.headerName(fmt.Sprintf("evidence_headers[%d]", i), name)
	}
	s.replayHeader = cfg.ReplayHeader
	if s.replayHeader != "" {
		c.headerName("replay_header", s.replayHeader)
		s.evidence = append(slices.Clone(s.evidence), s.replayHeader)
	}
	s.remoteIDIsPath = cfg.RemoteIDIsPath != nil && *cfg.RemoteIDIsPath
	s.addConventions(cfg)
	s.marks = c.marks(cfg.Marks, identity)
	s.perTenant = s.usesTenant()
	if s.perTenant && s.list != nil {
		c.refuse("list", "cannot be combined with ${tenant}: an audit would see only one tenant's account. Use a query")
	}
	c.places(s)
	c.capabilities(cfg, s)
	c.limits(cfg)
	c.ownHeaders(cfg)
	settings := cfg.clientSettings(s)
	if len(c.errs) > 0 {
		settings.URLs = nil // they may be invalid
	}
	c.errs = append(c.errs, settings.Check()...)
	return s, errors.Join(c.errs...)
}

// inherit adds the call's headers and parameters to e.
func (e endpoint) inherit(call endpoint) *endpoint {
	e.ownHeaders = len(e.headers)
	e.headers = append(slices.Clone(call.headers), e.headers...)
	e.params = append(slices.Clone(call.params), e.params...)
	return &e
}

// places validates where the request carries the IDs, the incarnation, the epoch, the key and each [Mark]. It rejects a
// location in the body if the call has no body or sends a form. It also rejects a mark whose header is already in use.
func (c *checker) places(s *spec) {
	type named struct {
		key string
		Place
	}
	all := []named{
		{"operation_id", s.operationID},
		{"run_id", s.runID},
		{"incarnation", s.incarnation},
		{"epoch", s.epoch},
		{"key", s.key},
	}
	for i, m := range s.marks {
		at := named{fmt.Sprintf("marks[%d]", i), m.place}
		for _, p := range all {
			if at.Header != "" && strings.EqualFold(at.Header, p.Header) {
				c.refuse(at.key+".header", "%s is already used by %s", at.Header, p.key)
			}
		}
		for _, h := range s.call.headers {
			if strings.EqualFold(at.Header, h.name) {
				c.refuse("headers", "%s is set by %s", h.name, at.key)
			}
		}
		all = append(all, at)
	}
	for _, p := range all {
		if p.Field != "" && (s.call.form || s.call.bodyless()) {
			c.refuse(p.key+".field", "needs a body that is a JSON object")
		}
		if p.Pointer != "" && (s.call.form || s.call.bodyless()) {
			c.refuse(p.key+".pointer", "needs a body that is a JSON object")
		}
	}
}

// bodyless reports whether the HTTP request has no body. Unlike a call, a query does not default to the operation's
// request as its body. If the query's URL were wrong, sending that body could cause the effect.
func (e endpoint) bodyless() bool {
	if e.body != nil || e.formFields != nil {
		return false
	}
	return e.asks || e.method == http.MethodGet || e.method == http.MethodHead || e.method == http.MethodDelete
}

// capabilities checks that the configured requests support the declared capabilities.
func (c *checker) capabilities(cfg *Config, s *spec) {
	if err := s.caps.Validate(); err != nil {
		var joined interface{ Unwrap() []error }
		if errors.As(err, &joined) {
			for _, e := range joined.Unwrap() {
				c.add("capabilities", e)
			}
		}
		return
	}
	for _, d := range []struct {
		key string
		d   time.Duration
	}{
		{"retention", cfg.Capabilities.Retention},
		{"max_request", cfg.Capabilities.MaxRequest},
		{"settle", cfg.Capabilities.Settle},
	} {
		if d.d%time.Millisecond != 0 {
			c.refuse("capabilities."+d.key, "%s is not in whole milliseconds", d.d)
		}
	}
	keyed := s.key != Place{} || s.call.uses(exprKey, exprOperation)
	switch s.caps.Class {
	case tools.ClassIdempotencyKey:
		if !keyed {
			s.key.Header = "Idempotency-Key"
		}
	case tools.ClassDeterministicID:
		if !keyed {
			c.refuse("key", "a tool of class %q must send the operation's ID: set key.field or key.pointer, or use ${key} in url or body", s.caps.Class)
		}
	case tools.ClassOperationQuery, tools.ClassNone:
	}
}

func (c *checker) limits(cfg *Config) {
	for _, d := range []struct {
		key   string
		value time.Duration
		least time.Duration
	}{
		{"timeout", cfg.Timeout, time.Millisecond},
		{"connect_timeout", cfg.ConnectTimeout, time.Millisecond},
		{"keep_alive", cfg.KeepAlive, 0},
	} {
		if d.value < d.least {
			c.refuse(d.key, "must be at least %s, not %s", d.least, d.value)
		}
	}
	if cfg.MaxAnswer < 1 || cfg.MaxAnswer > 64<<20 {
		c.refuse("max_answer", "must be between 1 and %d bytes, not %d", 64<<20, cfg.MaxAnswer)
	}
	if cfg.Timeout > cfg.Capabilities.MaxRequest {
		c.refuse("capabilities.max_request", "must be at least timeout (%s): the remote can execute a request for at least that long", cfg.Timeout)
	}
}

type endpointConfig struct {
	method, url, body, contentType, remoteID, result string
	headers, params, form                            []Param
	answers                                          []Rule
}

func (c *checker) endpoint(at string, cfg endpointConfig, allowed, kinds []string) endpoint {
	e := endpoint{method: cfg.method, contentType: cfg.contentType, fields: verdict.Fields{RemoteID: cfg.remoteID, Result: cfg.result}}
	switch cfg.method {
	case http.MethodGet, http.MethodHead, http.MethodPost, http.MethodPut, http.MethodPatch, http.MethodDelete:
	default:
		c.refuse(at+"method", "%q is not GET, HEAD, POST, PUT, PATCH or DELETE", cfg.method)
	}
	e.url = c.url(at+"url", cfg.url, allowed)
	e.headers = c.paramList(at+"headers", cfg.headers, allowed, true)
	e.params = c.paramList(at+"params", cfg.params, allowed, false)
	e.formFields = c.paramList(at+"form", cfg.form, allowed, false)

	switch mediaType := strings.TrimSpace(strings.Split(cfg.contentType, ";")[0]); {
	case mediaType == "application/json" || strings.HasSuffix(mediaType, "+json"):
	case mediaType == formType:
		e.form = true
		if cfg.body == "" && e.formFields == nil {
			c.refuse(at+"body", "is missing: a form needs a body template or form")
		}
	default:
		c.refuse(at+"content_type", "%q is neither JSON nor %s", cfg.contentType, formType)
	}
	if e.formFields != nil && (cfg.body != "" || !e.form) {
		c.refuse(at+"form", "cannot be combined with body or a JSON content_type")
	}
	if cfg.body != "" {
		t, err := parseBody(cfg.body, e.form, allowed)
		c.add(at+"body", err)
		e.body = &t
	}

	c.pointer(at+"result", cfg.result)
	c.pointer(at+"remote_id", cfg.remoteID)
	for i, r := range cfg.answers {
		e.rules = append(e.rules, c.rule(fmt.Sprintf("%sanswers[%d]", at, i), r, allowed, kinds))
	}
	return e
}

const formType = "application/x-www-form-urlencoded"

func parseBody(src string, form bool, allowed []string) (template, error) {
	if form {
		return parseTemplate(src, always(asQuery), allowed...)
	}
	t, err := parseJSONTemplate(src, allowed)
	if err == nil && !json.Valid([]byte(sample(t))) {
		err = errors.New("is not JSON with values in place of its placeholders")
	}
	return t, err
}

// sample fills a JSON template with dummy values that are valid in any position.
func sample(t template) string {
	var b strings.Builder
	for _, p := range t.parts {
		b.WriteString(p.literal)
		if p.escape == asJSON {
			b.WriteString(`""`)
		}
	}
	return b.String()
}

func (e endpoint) uses(names ...string) bool {
	return slices.ContainsFunc(e.templates(), func(t template) bool { return t.uses(names...) })
}

func (e endpoint) templates() []template {
	list := []template{e.url}
	if e.body != nil {
		list = append(list, *e.body)
	}
	for _, p := range slices.Concat(e.headers, e.params, e.formFields) {
		list = append(list, p.value)
	}
	return list
}
