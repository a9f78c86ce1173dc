package mcptool

import (
	"bytes"
	"cmp"
	"context"
	"fmt"
	"io"
	"net/http"
	"sync"
	"time"

	"github.com/modelcontextprotocol/go-sdk/jsonrpc"
	"github.com/modelcontextprotocol/go-sdk/mcp"

	"github.com/leasehold/leasehold/internal/tool/secret"
	"github.com/leasehold/leasehold/pkg/internal/rejection"
	"github.com/leasehold/leasehold/pkg/tools/internal/httpclient"
	"github.com/leasehold/leasehold/pkg/tools/internal/verdict"
	"github.com/leasehold/leasehold/pkg/tools/sendonce"
)

// clientSettings converts the settings that HTTP and MCP tools share.
func (s Server) clientSettings() httpclient.Settings {
	return httpclient.Settings{
		URLs:  []string{s.URL},
		Basic: (*httpclient.Basic)(s.Auth.Basic), Bearer: (*httpclient.Bearer)(s.Auth.Bearer), OAuth2: (*httpclient.OAuth2)(s.Auth.OAuth2),
		TLS: httpclient.TLS(s.TLS), Proxy: httpclient.Proxy(s.Proxy),
	}
}

// remote is the transport to a server behind a URL. It adds the configured headers,
// sends each call once, and limits what is read of a response.
type remote struct {
	server Server
	known  *secret.Redactor
	client *httpclient.Client

	mu     sync.Mutex // guards all below
	status int        // of the latest POST that was not a call
	head   []byte     // the start of its body, if status is an error
}

// Connect implements mcp.Transport.
func (r *remote) Connect(ctx context.Context) (mcp.Connection, error) {
	return (&mcp.StreamableClientTransport{
		Endpoint: r.server.URL,
		HTTPClient: &http.Client{
			Transport: r,
			// Following a redirect would send the call to a host that is not configured.
			CheckRedirect: func(*http.Request, []*http.Request) error { return http.ErrUseLastResponse },
		},
		MaxRetries:           -1,
		DisableStandaloneSSE: true,
		MaxEventSize:         r.server.MaxAnswer,
	}).Connect(ctx)
}

func (r *remote) responded() bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.status != 0 && r.status < http.StatusInternalServerError && !refusesCaller(r.status)
}

func (r *remote) diagnosis() string {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.status < http.StatusMultipleChoices {
		return ""
	}
	return fmt.Sprintf("HTTP %d: %s", r.status, r.known.Head(r.head))
}

// refusesCaller reports whether a status refuses the credentials or the request rate.
func refusesCaller(status int) bool {
	return status == http.StatusUnauthorized || status == http.StatusForbidden || status == http.StatusTooManyRequests
}

var errTooLong = verdict.OwnError("the response exceeds max_answer")

// RoundTrip implements http.RoundTripper.
func (r *remote) RoundTrip(req *http.Request) (*http.Response, error) {
	out, err := r.request(req)
	if err != nil {
		return nil, err
	}
	ctx, f := req.Context(), callStateFrom(req.Context())
	msg, _ := jsonrpc.DecodeMessage(out.Body) // a DELETE has none
	recorded := listReply(ctx, msg)
	if f != nil && isCall(msg) {
		if err := f.admit(); err != nil {
			return nil, err
		}
		recorded = &f.reply
		// The call counts as sent until the client proves otherwise.
		if err := f.beginWrite(); err != nil {
			return nil, err
		}
		ctx = sendContext{ctx, f}
	} else {
		f = nil
	}
	if recorded != nil {
		recorded.expect(msg.(*jsonrpc.Request).ID)
	}
	x, body := r.client.Stream(ctx, out)
	if f != nil {
		f.setResponse(httpResponse{
			status: x.Status, after: rejection.RetryAfter(x.Header, time.Now()), proxied: x.Proxied, unprocessed: x.Unprocessed,
		})
		if !x.Sent {
			f.markUnsent()
		}
	}
	if x.Err != nil {
		return nil, x.Err
	}
	limited := &bounded{Reader: body, Closer: body, left: r.server.MaxAnswer, callState: f, reply: recorded}
	if f == nil && req.Method == http.MethodPost {
		limited.Reader = r.record(x.Status, body)
	}
	return &http.Response{
		StatusCode: x.Status, Status: fmt.Sprintf("%d %s", x.Status, http.StatusText(x.Status)),
		Proto: x.Protocol, Header: x.Header, Request: req, Body: limited, ContentLength: -1,
	}, nil
}

func (r *remote) request(req *http.Request) (sendonce.Request, error) {
	out := sendonce.Request{Method: req.Method, URL: req.URL, Header: req.Header.Clone()}
	if req.Body != nil {
		defer req.Body.Close()
		var err error
		if out.Body, err = io.ReadAll(req.Body); err != nil {
			return out, fmt.Errorf("read request: %w", err)
		}
	}
	if req.Method == http.MethodDelete {
		out.Timeout = defaultWriteTimeout // ending a session is optional
	}
	for i, p := range r.server.Headers {
		value, err := p.read(r.known)
		if err != nil {
			return out, fmt.Errorf("server.headers[%d]: %w", i, err)
		}
		out.Header.Set(p.Name, value)
	}
	return out, nil
}

// record keeps the start of an error's body, which the SDK drops unless it is
// JSON-RPC. It returns a reader for the whole body.
func (r *remote) record(status int, body io.Reader) io.Reader {
	const kept = 200
	var head []byte
	if status >= http.StatusMultipleChoices {
		head, _ = io.ReadAll(io.LimitReader(body, kept)) // the SDK's read reports any error
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	r.status, r.head = status, head
	return io.MultiReader(bytes.NewReader(head), body)
}

// sendContext makes the check before each write consult the adapter's original
// context, which accounts for system suspend.
type sendContext struct {
	context.Context //nolint:containedctx // it is a context

	callState *callState
}

func (c sendContext) Err() error { return cmp.Or(c.Context.Err(), c.callState.ctx.Err()) }

type bounded struct {
	io.Reader
	io.Closer

	left      int
	callState *callState // nil unless this is the response to a call
	reply     *reply     // nil unless the response is recorded
}

func (b *bounded) Read(p []byte) (int, error) {
	if b.left <= 0 {
		return 0, errTooLong
	}
	n, err := b.Reader.Read(p[:min(len(p), b.left)])
	b.left -= n
	if b.reply != nil {
		b.reply.record(p[:n])
	}
	if b.callState != nil {
		b.callState.full.Store(b.left == 0)
	}
	return n, err
}
