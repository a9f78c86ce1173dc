package sendonce

import (
	"bytes"
	"cmp"
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/http/httptrace"
	"net/url"
	"reflect"
	"time"
)

// Request is one request. URL needs a scheme (http or https) and a host.
type Request struct {
	Method string
	URL    *url.URL
	Header http.Header
	Body   []byte
	// Timeout limits the whole exchange. If zero, only the context applies.
	Timeout time.Duration
}

// Exchange is the result of one request.
type Exchange struct {
	// Sent reports whether any byte of the request may have left.
	Sent bool
	// Err is nil if the response was read completely or up to MaxAnswer. Otherwise
	// check Sent.
	Err error
	// Unprocessed reports that an HTTP/2 refusal or a rejected client certificate
	// proves that the request was not processed. Err is also set.
	Unprocessed bool

	Status int // 0 if no headers came
	Header http.Header
	Body   []byte
	// Oversized reports that Body was truncated at MaxAnswer.
	Oversized bool
	// Undelimited reports that the body ended with the connection and may be
	// incomplete.
	Undelimited bool

	Protocol string
	// Proxied reports that the request went through a proxy without a tunnel, so the
	// response may be the proxy's.
	Proxied bool
	// Reused reports whether the connection served an earlier request.
	Reused bool
	// Written counts bytes written, including TLS. It omits partial writes, so rely on
	// Sent.
	Written int64
	// Began is when Do was called. The durations below start there, and are zero for
	// stages not reached.
	Began     time.Time
	FirstByte time.Duration // first byte of the request written
	Headers   time.Duration // response headers read
	Took      time.Duration // exchange finished
}

var (
	errStray  = errors.New("a response arrived before the request was sent")
	errSwitch = errors.New("the remote switched protocols")
	// errLate refuses a write when the deadline has passed but the context's timer has not fired
	// yet.
	errLate = fmt.Errorf("send deadline: %w", context.DeadlineExceeded)
)

// Do sends req at most once and reads the response. Errors are reported in the
// [Exchange].
func (c *Client) Do(ctx context.Context, req Request) Exchange {
	x := Exchange{Began: time.Now()}
	limited, cancel := req.limit(ctx)
	defer cancel()
	if r := c.send(limited, req, "", func() error { return mayWrite(ctx, limited) }, &x); r != nil {
		c.read(r, &x)
	}
	x.Took = time.Since(x.Began)
	return x
}

func (req Request) limit(ctx context.Context) (context.Context, context.CancelFunc) {
	if req.Timeout > 0 {
		return context.WithTimeout(ctx, req.Timeout)
	}
	return ctx, func() {}
}

// mayWrite returns an error if it is too late to send. It checks each context, because the caller's
// may account for system suspend. It also checks the clock, because timers can fire late.
func mayWrite(ctxs ...context.Context) error {
	for _, ctx := range ctxs {
		if err := ctx.Err(); err != nil {
			return fmt.Errorf("send deadline: %w", err)
		}
		if deadline, ok := ctx.Deadline(); ok && !time.Now().Before(deadline) {
			return errLate
		}
	}
	return nil
}

// unread is a response whose headers have arrived.
type unread struct {
	conn  *conn
	resp  *http.Response
	wrote <-chan bool
}

// send sends req and waits for the response headers. On failure, it sets x.Err and returns nil. A non-empty host
// replaces the URL's host in the Host header.
func (c *Client) send(ctx context.Context, req Request, host string, may func() error, x *Exchange) *unread {
	if err := may(); err != nil {
		x.Err = err
		return nil
	}
	proxy, err := c.via(req.URL)
	if err != nil {
		x.Err = err
		return nil
	}
	wrote := make(chan bool, 1)
	hreq := c.build(ctx, req, wrote)
	hreq.Host = cmp.Or(host, hreq.Host)
	x.Proxied = proxy != nil && req.URL.Scheme == "http"
	if x.Proxied {
		if x.Err = throughProxy(hreq, proxy); x.Err != nil {
			return nil
		}
	}
	cn, err := c.connect(ctx, req.URL, proxy)
	if err != nil {
		x.Err = fmt.Errorf("connect: %w", err)
		return nil
	}
	x.Reused = cn.reused
	cn.gate.admit(may)
	resp, err := cn.RoundTrip(hreq)
	if begun, at, _ := cn.gate.sent(); begun {
		x.FirstByte = at.Sub(x.Began)
	} else if err == nil {
		// The server sent this on an idle connection, so it is not the response to this request.
		err = errStray
		_ = resp.Body.Close()
	}
	if err != nil {
		x.fail(cn, err)
		return nil
	}
	x.Sent = true
	x.Headers = time.Since(x.Began)
	x.Status, x.Header, x.Protocol = resp.StatusCode, resp.Header, resp.Proto
	x.Undelimited = resp.ContentLength < 0 && len(resp.TransferEncoding) == 0 && resp.ProtoMajor == 1

	if resp.StatusCode == http.StatusSwitchingProtocols {
		x.fail(cn, errSwitch)
		return nil
	}
	return &unread{cn, resp, wrote}
}

// read reads the response body, and then keeps or closes the connection.
func (c *Client) read(r *unread, x *Exchange) {
	cn, resp := r.conn, r.resp
	var err error
	x.Body, err = io.ReadAll(io.LimitReader(resp.Body, c.opts.MaxAnswer+1))
	if err != nil {
		_ = resp.Body.Close()
		x.fail(cn, fmt.Errorf("read response: %w", err))
		return
	}
	x.Oversized = int64(len(x.Body)) > c.opts.MaxAnswer
	if x.Oversized {
		x.Body = x.Body[:c.opts.MaxAnswer]
	}
	x.Written = c.release(r, !x.Oversized)
}

// release keeps or closes the connection of a response, and returns the bytes that its request took.
func (c *Client) release(r *unread, readToEnd bool) (written int64) {
	cn, resp := r.conn, r.resp
	// The response can arrive before the write has been reported and counted.
	whole := isWhole(r.wrote)
	cn.gate.waitForWrites(writeReportWait)
	_, _, written = cn.gate.sent()
	keep := c.opts.Idle > 0 && readToEnd && !resp.Close && whole
	_ = resp.Body.Close()
	switch {
	case keep && cn.Err() == nil && cn.Available() > 0:
		cn.gate.dismiss()
		c.pool.put(cn)
	case whole:
		cn.hangUp()
	default:
		// The response came before the whole request was sent, so the rest is not needed.
		_, _ = cn.gate.seal()
		cn.abort()
	}
	return written
}

// writeReportWait limits the wait for a write to be reported after its response has arrived.
const writeReportWait = 500 * time.Millisecond

// isWhole reports whether the whole request was sent. It waits up to writeReportWait for the writing goroutine's
// report, because a fast response can arrive first. On a busy machine, the report can be much later.
func isWhole(wrote <-chan bool) bool {
	timer := time.NewTimer(writeReportWait)
	defer timer.Stop()
	select {
	case whole := <-wrote:
		return whole
	case <-timer.C:
		return false
	}
}

// fail aborts the connection and sets x.Sent. It seals the gate first, so that no goroutine can
// send anything afterwards.
func (x *Exchange) fail(cn *conn, err error) {
	var refused error
	x.Sent, refused = cn.gate.seal()
	_, _, x.Written = cn.gate.sent()
	x.Err = cmp.Or(refused, err)
	x.Unprocessed = unprocessed(err) || x.Status == 0 && !cn.reused && certificateRefused(err)
	cn.abort()
}

func (c *Client) build(ctx context.Context, req Request, wrote chan<- bool) *http.Request {
	ctx = httptrace.WithClientTrace(ctx, &httptrace.ClientTrace{
		WroteRequest: func(info httptrace.WroteRequestInfo) { wrote <- info.Err == nil },
	})
	hreq := (&http.Request{
		Method: req.Method,
		URL:    req.URL,
		Host:   req.URL.Host,
		Header: req.Header.Clone(),
		Close:  c.opts.Idle <= 0,
		// GetBody stays nil, because a transport uses it to replay a request.
	}).WithContext(ctx)
	if hreq.Header == nil {
		hreq.Header = make(http.Header)
	}
	if len(req.Body) > 0 {
		hreq.Body = io.NopCloser(bytes.NewReader(req.Body))
		hreq.ContentLength = int64(len(req.Body))
	}
	return hreq
}

// streamError has the same fields as the standard library's unexported HTTP/2 stream error, so that
// errors.As can fill it in.
type streamError struct {
	StreamID uint32
	Code     uint32
	Cause    error
}

func (e streamError) Error() string { return fmt.Sprintf("http2 stream error %d", e.Code) }

// refusedStream is REFUSED_STREAM: "the stream is being closed prior to any
// processing having occurred" (RFC 9113, 8.7).
const refusedStream = 7

func unprocessed(err error) bool {
	var se streamError
	return errors.As(err, &se) && se.Code == refusedStream
}

// certificateRefused reports whether the server ended the handshake because of the client
// certificate.
//
// With TLS 1.3, the client sends the request before the server has checked the certificate. The
// server accepts no data until it has verified the certificate and the rest of the handshake (RFC
// 8446, 4.4), and this client does not offer post-handshake authentication. So the request was not
// processed.
//
// Without this check, every expired certificate would leave unknown operations for manual review.
// That can still happen over HTTP/2, or if a reset arrives before the alert.
func certificateRefused(err error) bool {
	var op *net.OpError
	if !errors.As(err, &op) || op.Op != "remote error" {
		return false
	}
	// The alert has an unexported type of the same shape as tls.AlertError.
	alert := reflect.ValueOf(op.Err)
	if alert.Kind() != reflect.Uint8 {
		return false
	}
	switch tls.AlertError(alert.Uint()) {
	case 42, 43, 44, 45, 46, 48, 116: // bad, unsupported, revoked, expired, unknown, unknown CA, required
		return true
	}
	return false
}
