package httptool

import (
	"cmp"
	"context"
	"fmt"
	"net/http"
	"net/url"
	"slices"
	"strings"

	"github.com/leasehold/leasehold/internal/tool/secret"
	"github.com/leasehold/leasehold/pkg/internal/rejection"
	"github.com/leasehold/leasehold/pkg/tools"
	"github.com/leasehold/leasehold/pkg/tools/internal/verdict"
	"github.com/leasehold/leasehold/pkg/tools/sendonce"
)

// Poll configures polling after an in-progress response that carries a URL or an
// ID.
type Poll struct {
	// Location lists the headers to check, in order, for the URL. Default:
	// Operation-Location, Azure-AsyncOperation, Location.
	Location []string `yaml:"location"`
	// URL is a template with ${remote_id}, for services that return an ID.
	URL string `yaml:"url"`
	// Hosts lists other allowed hosts, as host or host:port. They never receive the
	// tool's headers.
	Hosts []string `yaml:"hosts"`
	// Answers classify poll responses. If any rule reads the body, only such a rule
	// confirms a 2xx.
	Answers  []Rule `yaml:"answers"`
	RemoteID string `yaml:"remote_id"` // default: the tool's
	Result   string `yaml:"result"`    // default: the tool's
}

// maxURLLength is more than servers accept, and small enough to store in the ledger.
const maxURLLength = 4096

// poll is a validated Poll.
type poll struct {
	endpoint

	byID    bool
	headers []string // the response headers that may hold the poll URL
	hosts   []string
	home    url.URL // the scheme and host of the call
	call    endpoint
}

// pollKinds returns the outcomes of a query, except absent. A poll URL that no longer exists says
// nothing about the job.
func pollKinds() []string {
	return slices.DeleteFunc(queryKinds(), func(k string) bool { return k == string(tools.Absent) })
}

func (c *checker) poll(cfg *Config, call endpoint, identity []string) *poll {
	of := cfg.Poll
	allowed := append(slices.Clone(identity), exprRemote)
	p := &poll{byID: of.URL != "", hosts: of.Hosts, call: call}
	from := endpointConfig{
		// The stored poll URL replaces this placeholder.
		method: http.MethodGet, url: cmp.Or(of.URL, "https://address/"), contentType: "application/json",
		answers: of.Answers, remoteID: cmp.Or(of.RemoteID, cfg.RemoteID), result: cmp.Or(of.Result, cfg.Result),
	}
	p.endpoint = c.endpoint("poll.", from, allowed, pollKinds())
	p.asks = true
	p.endpoint.headers = call.headers
	if q := cfg.Query; q != nil && strings.Contains(q.URL+q.Body, "${"+exprRemote+"}") {
		// The query would look up the effect by the job's ID and find nothing.
		c.refuse("query", "cannot use ${%s} beside poll, which keeps its own address or id there", exprRemote)
	}
	if x := cfg.Cancel; x != nil && !p.byID && strings.Contains(x.URL+x.Body, "${"+exprRemote+"}") {
		c.refuse("cancel", "cannot use ${%s} beside poll, which keeps an address there", exprRemote)
	}
	if p.byID {
		p.params = call.params
		switch {
		case len(of.Location) > 0 || len(of.Hosts) > 0:
			c.refuse("poll", "has both url and location or hosts, which are for addresses")
		case !p.url.uses(exprRemote):
			c.refuse("poll.url", "has no ${%s}", exprRemote)
		case cfg.RemoteID == "":
			c.refuse("poll.url", "needs the tool's remote_id: the poll URL is built from it")
		}
		return p
	}
	p.headers = of.Location
	if len(p.headers) == 0 {
		p.headers = []string{"Operation-Location", "Azure-Asyncoperation", "Location"}
	}
	for i, name := range p.headers {
		c.headerName(fmt.Sprintf("poll.location[%d]", i), name)
	}
	for i, host := range of.Hosts {
		if u, err := url.Parse("https://" + host); err != nil || u.Host != host || u.Hostname() == "" {
			c.refuse(fmt.Sprintf("poll.hosts[%d]", i), "%q is not host or host:port", host)
		}
	}
	if len(of.Hosts) > 0 && cfg.TLS.CertFile != "" {
		c.refuse("poll.hosts", "cannot be used with tls.cert_file: the certificate would be shown to those hosts too")
	}
	p.home = homeOf(call.url)
	return p
}

var (
	errNoAddress = verdict.OwnError("no response has given a URL to query")
	errElsewhere = verdict.OwnError("it names another host, which poll.hosts does not allow")
)

// remember sets o.RemoteID, which the ledger stores, to the poll URL of an in-progress response.
func (p *poll) remember(o *tools.Outcome, base *url.URL, h http.Header) {
	if p.byID {
		return // the remote_id pointer has already set it
	}
	for _, name := range p.headers {
		value := h.Get(name)
		if value == "" {
			continue
		}
		u, err := base.Parse(value)
		if err == nil {
			_, err = p.admit(u)
		}
		if err != nil {
			verdict.Append(o, "; "+name+" is not used", err)
			return
		}
		u.Fragment = ""
		o.RemoteID = u.String()
		return
	}
}

// rememberResource stores the call's URL in o.RemoteID as the address to poll. It does so if a PUT or PATCH returned an
// unfinished Azure resource and no header with a URL to poll. The stored address omits the tool's parameters, which may
// be secret. [poll.request] adds them again.
func (p *poll) rememberResource(o *tools.Outcome, x response, v values) {
	monitored := slices.ContainsFunc(p.headers, func(name string) bool { return x.Header.Get(name) != "" })
	if p.byID || monitored || azureState(&fieldReader{body: x.payload}) != tools.InProgress {
		return
	}
	if address := p.resource(v); address != "" && len(address) <= maxURLLength {
		o.RemoteID = address
	}
}

// resource returns the URL of the resource that the call writes, or "".
func (p *poll) resource(v values) string {
	if p.call.method != http.MethodPut && p.call.method != http.MethodPatch {
		return ""
	}
	address, err := p.call.url.render(v)
	if err != nil {
		return ""
	}
	return address
}

// admit returns an error if u may not be polled. home reports whether u has the call's origin, and
// so may receive the tool's credentials.
func (p *poll) admit(u *url.URL) (home bool, err error) {
	switch {
	case u.Scheme != "http" && u.Scheme != "https" || u.Host == "":
		return false, verdict.OwnError("it is not an HTTP URL")
	case u.User != nil:
		return false, verdict.OwnError("it holds a password")
	case len(u.String()) > maxURLLength:
		return false, fmt.Errorf("it is longer than %d bytes", maxURLLength)
	case origin(u) == origin(&p.home):
		return true, nil
	}
	listed := slices.ContainsFunc(p.hosts, func(host string) bool {
		// A call over https is never polled over http.
		return origin(u) == origin(&url.URL{Scheme: p.home.Scheme, Host: host})
	})
	if !listed {
		return false, errElsewhere
	}
	return false, nil
}

// origin returns the scheme, host and port of u (RFC 6454).
func origin(u *url.URL) string {
	port := u.Port()
	if port == "" {
		port = map[string]string{"http": "80", "https": "443"}[u.Scheme]
	}
	return u.Scheme + "://" + strings.ToLower(u.Hostname()) + ":" + port
}

// request builds the poll request for req and reports whether it goes to the call's origin. It
// validates the stored URL again, because the configuration may have changed and the remote ID is
// untrusted.
func (p *poll) request(req tools.Request, v values, known *secret.Redactor, marks []mark) (_ sendonce.Request, home bool, _ error) {
	if req.RemoteID == "" {
		return sendonce.Request{}, false, errNoAddress
	}
	if p.byID {
		made, err := p.build(v, known, marks)
		return made, true, err
	}
	u, err := url.Parse(req.RemoteID)
	if err != nil || !u.IsAbs() {
		return sendonce.Request{}, false, errNoAddress
	}
	if home, err = p.admit(u); err != nil {
		return sendonce.Request{}, false, fmt.Errorf("the stored address is not used: %w", err)
	}
	e := p.endpoint
	e.url = template{parts: []part{{literal: u.String()}}}
	if !home {
		e.headers, marks = nil, nil
	} else if req.RemoteID == p.resource(v) {
		e.params = p.call.params
	}
	made, err := e.build(v, known, marks)
	return made, home, err
}

// pollJob polls an accepted request. It returns false so that the caller can fall back to the query, in three cases:
// the poll could not be prepared, its status is 404 or 410, or it shows a rejection that does not cover earlier
// attempts. Any other inconclusive poll returns an unknown outcome and true.
func (a *adapter) pollJob(ctx context.Context, req tools.Request) (tools.Outcome, bool) {
	a = a.forRequest()
	notAsked := func(err error) (tools.Outcome, bool) {
		return a.redact(verdict.Failure(tools.Unknown, "not queried", err)), false
	}
	v, err := a.values(req)
	if err != nil {
		return notAsked(err)
	}
	hreq, home, err := a.poll.request(req, v, a.known, a.queryMarks(v))
	if err != nil {
		return notAsked(err)
	}
	client := a.client
	if home {
		trace(hreq, req)
	} else {
		client = client.Anonymous()
	}
	x, err := a.exchangeWith(ctx, client, hreq)
	if err != nil {
		return notAsked(err)
	}
	o, over := unanswered(x)
	if !over {
		o = a.poll.judge(x, v, distrustProxy(x, a.poll.byHTTP))
		o.RetryAfter = rejection.RetryAfter(x.Header, x.Began.Add(x.Took))
	}
	o.Answer = a.answer(hreq, x)
	said := x.Status != http.StatusNotFound && x.Status != http.StatusGone
	switch o.Kind {
	case tools.InProgress:
		// Keep the poll URL unless the response gives a new one.
		o.RemoteID = ""
		a.poll.remember(&o, hreq.URL, x.Header)
	case tools.Rejected:
		if a.caps.Class != tools.ClassIdempotencyKey && !a.caps.ReadOnly && req.Attempt > 1 {
			// Without a key each attempt starts its own job, and another may have succeeded.
			o.Kind, o.Result, said = tools.Unknown, nil, false
			verdict.Append(&o, "; which says nothing about an earlier attempt", nil)
		}
	case tools.Succeeded, tools.KeyConflict:
	case tools.NotSent, tools.NotExecuted, tools.Absent, tools.Unknown:
		o.Kind, o.RemoteID = tools.Unknown, ""
	}
	return a.redact(o), said
}

// byHTTP classifies a poll response that no rule matches.
func (p *poll) byHTTP(status int) (tools.Kind, string) {
	switch {
	case status == http.StatusAccepted:
		return tools.InProgress, "accepted and in progress"
	case status >= 200 && status < 300 && p.readsBodies():
		// A state that matches no rule must not count as success.
		return tools.Unknown, "no rule matches this state"
	case status >= 200 && status < 300:
		return tools.Succeeded, "done"
	}
	return tools.Unknown, "inconclusive poll response"
}
