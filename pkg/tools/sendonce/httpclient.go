package sendonce

import (
	"cmp"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/http/httptrace"
	"sync"
	"time"
)

// ErrNotSent is wrapped in the error that a client from [Client.HTTPClient] returns if the server cannot have processed
// the request, as after a refused connection. It says nothing about earlier requests.
var ErrNotSent = errors.New("the request was not sent")

// HTTPClient returns a client to hand to an SDK. It sends each request at most once, and follows only the
// redirects of GET and HEAD. The SDK's own retries must still be off.
//
// A request's body is read into memory first. Options.MaxAnswer does not apply.
func (c *Client) HTTPClient() *http.Client {
	return &http.Client{Transport: roundTripper{c}, CheckRedirect: followOnlyReads}
}

const maxRedirects = 10

func followOnlyReads(_ *http.Request, via []*http.Request) error {
	if method := cmp.Or(via[0].Method, http.MethodGet); method != http.MethodGet && method != http.MethodHead {
		return http.ErrUseLastResponse
	}
	if len(via) >= maxRedirects {
		return fmt.Errorf("more than %d redirects", maxRedirects)
	}
	return nil
}

type roundTripper struct{ client *Client }

func (t roundTripper) RoundTrip(hreq *http.Request) (*http.Response, error) {
	ctx := hreq.Context()
	req := Request{Method: hreq.Method, URL: hreq.URL, Header: hreq.Header}
	if hreq.Body != nil {
		var err error
		req.Body, err = io.ReadAll(hreq.Body)
		_ = hreq.Body.Close() // it has been read
		if err != nil {
			return nil, fmt.Errorf("%w: read its body: %w", ErrNotSent, err)
		}
	}
	// Call the GetConn hook as http.Transport would. usercall.Traced relies on it to notice that an SDK has retried a
	// request.
	if trace := httptrace.ContextClientTrace(ctx); trace != nil && trace.GetConn != nil {
		trace.GetConn(address(req.URL))
	}
	x := Exchange{Began: time.Now()}
	r := t.client.send(ctx, req, hreq.Host, func() error { return mayWrite(ctx) }, &x)
	switch {
	case r != nil:
	case !x.Sent || x.Unprocessed:
		return nil, fmt.Errorf("%w: %w", ErrNotSent, x.Err)
	default:
		return nil, x.Err
	}
	resp := *r.resp
	resp.Request, resp.Body = hreq, &responseBody{client: t.client, from: r}
	return &resp, nil
}

// responseBody keeps its connection for another request if it is read to its end.
type responseBody struct {
	client   *Client
	from     *unread
	ended    bool
	released sync.Once
}

func (b *responseBody) Read(p []byte) (int, error) {
	if b.ended {
		return 0, io.EOF
	}
	n, err := b.from.resp.Body.Read(p)
	if errors.Is(err, io.EOF) {
		b.ended = true
		b.released.Do(func() { b.client.release(b.from, true) })
	}
	return n, err
}

func (b *responseBody) Close() error {
	b.released.Do(b.from.abandon)
	return nil
}
