package httptool

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/leasehold/leasehold/pkg/tools"
	"github.com/leasehold/leasehold/pkg/tools/internal/listing"
	"github.com/leasehold/leasehold/pkg/tools/paging"
	"github.com/leasehold/leasehold/pkg/tools/sendonce"
)

// List configures the request that lists past effects.
type List struct {
	Method      string  `yaml:"method"` // GET or POST
	URL         string  `yaml:"url"`
	Headers     []Param `yaml:"headers"`
	Params      []Param `yaml:"params"`
	Body        string  `yaml:"body"`
	ContentType string  `yaml:"content_type"`

	paging.Config `yaml:",inline"`

	// Page is the cursor's location in the request. If unset, the cursor is a URL.
	Page Place `yaml:"page"`
	// Link follows the Link header with rel="next" (RFC 8288).
	Link bool `yaml:"link"`
}

// list is a validated List.
type list struct {
	endpoint

	reader *listing.Reader
	page   Place
	link   bool
	home   url.URL // only the scheme and host
}

func (c *checker) list(cfg *Config, call endpoint) *list {
	of := cfg.List
	l := &list{page: c.place("list.page", of.Page), link: of.Link}
	l.endpoint = c.endpoint("list.", endpointConfig{
		method: cmp.Or(of.Method, http.MethodGet), url: of.URL,
		headers: of.Headers, params: of.Params,
		body: of.Body, contentType: cmp.Or(of.ContentType, "application/json"),
	}, []string{exprTool, exprSince, exprSinceUnix, exprUntil, exprUntilUnix}, nil)
	l.asks = true
	if l.method != http.MethodGet && l.method != http.MethodPost {
		c.refuse("list.method", "%q is not GET or POST: a list must have no effect", l.method)
	}
	from := of.Config
	from.RemoteID = cmp.Or(from.RemoteID, cfg.RemoteID)
	l.reader = listing.New(from, of.Link, func(key, format string, args ...any) { c.refuse("list."+key, format, args...) })
	switch nowhere := (l.page == Place{}); {
	case nowhere && l.reader.Asks() && !l.reader.Addressed():
		c.refuse("list.page", "is missing: set where to send the next page's token")
	case !nowhere && !l.reader.Asks():
		c.refuse("list.page", "requires list.next")
	case (l.page.Field != "" || l.page.Pointer != "") && (l.form || l.bodyless()):
		c.refuse("list.page", "field and pointer need a body that is a JSON object")
	}
	// A list belongs to no operation, so drop the headers and parameters that have placeholders.
	carries := func(p param) bool {
		return slices.ContainsFunc(p.value.parts, func(t part) bool { return t.expr != "" })
	}
	l.ownHeaders = len(l.headers)
	l.endpoint.headers = append(slices.DeleteFunc(slices.Clone(call.headers), carries), l.endpoint.headers...)
	l.endpoint.params = append(slices.DeleteFunc(slices.Clone(call.params), carries), l.endpoint.params...)
	l.home = homeOf(l.url)
	return l
}

// homeOf returns the scheme and host of a validated URL template. They have no placeholders.
func homeOf(t template) url.URL {
	if len(t.parts) == 0 {
		return url.URL{}
	}
	scheme, rest, _ := strings.Cut(t.parts[0].literal, "://")
	host, _, _ := strings.Cut(rest, "/")
	host, _, _ = strings.Cut(host, "?")
	return url.URL{Scheme: strings.ToLower(scheme), Host: host}
}

// lists adds List to an adapter. It is a separate type because having the method declares the
// capability.
type lists struct{ of *adapter }

// The combinations of List with the other optional methods.
type (
	adapterLister struct {
		*adapter
		lists
	}
	querierLister struct {
		querier
		lists
	}
	cancellerLister struct {
		canceller
		lists
	}
	querierCancellerLister struct {
		querierCanceller
		lists
	}
)

var (
	_ tools.Lister    = adapterLister{}
	_ tools.Querier   = querierLister{}
	_ tools.Canceller = cancellerLister{}
	_ tools.Canceller = querierCancellerLister{}
	_ tools.Querier   = querierCancellerLister{}
)

// List implements tools.Lister. The tool's limits apply to each page. The whole list has no limit,
// because it may be long.
func (l lists) List(ctx context.Context, tool string, since time.Time, found func(tools.Effect) error) error {
	a := l.of
	until := time.Now().Add(listing.Ahead)
	v := values{texts: map[string]string{
		exprTool:  tool,
		exprSince: since.UTC().Format(time.RFC3339), exprSinceUnix: strconv.FormatInt(since.Unix(), 10),
		exprUntil: until.UTC().Format(time.RFC3339), exprUntilUnix: strconv.FormatInt(until.Unix(), 10),
	}}
	var at *url.URL // the URL of the previous page
	return a.list.reader.Walk(since, a.known, func(token json.RawMessage) (listing.Page, error) {
		page, from, err := a.fetchPage(ctx, v, token, at)
		at = from
		return page, err
	}, found)
}

// fetchPage fetches one page of the list.
func (a *adapter) fetchPage(ctx context.Context, v values, token json.RawMessage, before *url.URL) (listing.Page, *url.URL, error) {
	var marks []mark
	e := a.list.endpoint
	switch {
	case token == nil:
	case a.list.page == Place{}:
		next, err := a.list.address(before, listing.Text(token))
		if err != nil {
			return listing.Page{}, nil, err
		}
		// The next page's URL already contains the first page's parameters.
		e.url, e.params = template{parts: []part{{literal: next.String()}}}, nil
	default:
		marks = []mark{{place: a.list.page, value: listing.Text(token), number: token[0] != '"'}}
	}
	hreq, err := e.build(v, a.known, marks)
	if err != nil {
		return listing.Page{}, nil, err
	}
	x, err := a.exchange(ctx, hreq)
	switch {
	case err != nil:
		return listing.Page{}, nil, err
	case x.Err != nil:
		return listing.Page{}, nil, x.Err
	case x.Status != http.StatusOK:
		return listing.Page{}, nil, errors.New(status(x))
	case x.Oversized:
		return listing.Page{}, nil, fmt.Errorf("a page has more than max_answer (%d bytes): reduce the page size", a.maxAnswer)
	}
	page := listing.Page{Doc: document(x), Judge: a.judgeEntry}
	if page.Doc == nil {
		return page, nil, errors.New("a page is not readable as JSON")
	}
	if a.list.link {
		if next, ok := nextLink(x.Header); ok {
			page.Next = quote(next)
		}
	}
	return page, hreq.URL, nil
}

// judgeEntry classifies a list entry as if it were a call's response with status 200, and updates e accordingly. A list may
// include failed and unfinished objects, so being listed does not prove success.
func (a *adapter) judgeEntry(entry json.RawMessage, e *tools.Effect) {
	x := a.decode(sendonce.Exchange{Status: http.StatusOK, Header: http.Header{"Content-Type": {"application/json"}}, Body: entry})
	o := a.call.judge(x, values{}, func(status int) (tools.Kind, string) { return byHTTP(status, a.caps.Class, 1) })
	switch {
	case o.Kind != tools.Succeeded:
		e.Intent = "" // otherwise once_within would treat a new call as a repeat of a call that did not succeed
	case a.poll == nil && !a.caps.CallsBack: // otherwise the entry may be a job that has only been accepted
		e.Result = string(o.Result)
	}
}

// address resolves the URL of the next page. It must have the list's origin, because the request
// carries the tool's credentials.
func (l *list) address(base *url.URL, text string) (*url.URL, error) {
	u, err := base.Parse(text)
	switch {
	case err != nil || len(text) > maxURLLength:
		return nil, errors.New("the next page's token is not a URL; set list.page")
	case u.User != nil || origin(u) != origin(&l.home):
		return nil, errors.New("the next page is at another host")
	}
	u.Fragment = ""
	return u, nil
}

// nextLink returns the rel="next" URL of the Link header (RFC 8288, section 3).
func nextLink(h http.Header) (string, bool) {
	for _, line := range h.Values("Link") {
		for line != "" {
			_, rest, opened := strings.Cut(line, "<")
			address, params, closed := strings.Cut(rest, ">")
			if !opened || !closed {
				break
			}
			// A comma outside of quotes begins the next link.
			params, line = cutLink(params)
			if isNext(params) {
				return address, true
			}
		}
	}
	return "", false
}

func cutLink(s string) (params, rest string) {
	quoted := false
	for i := range len(s) {
		switch {
		case s[i] == '"':
			quoted = !quoted
		case s[i] == ',' && !quoted:
			return s[:i], s[i+1:]
		}
	}
	return s, ""
}

func isNext(params string) bool {
	for field := range strings.SplitSeq(params, ";") {
		name, value, _ := strings.Cut(strings.TrimSpace(field), "=")
		if strings.EqualFold(strings.TrimSpace(name), "rel") {
			return slices.ContainsFunc(strings.Fields(strings.Trim(strings.TrimSpace(value), `"`)),
				func(rel string) bool { return strings.EqualFold(rel, "next") })
		}
	}
	return false
}
