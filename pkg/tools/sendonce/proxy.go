package sendonce

import (
	"bufio"
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/url"
)

// Proxy describes an HTTP proxy. HTTPS requests use a CONNECT tunnel and are
// unsent if it cannot be opened. Plain HTTP requests are forwarded.
type Proxy struct {
	// URL has a scheme (http or https) and a host, and neither user nor path.
	URL *url.URL
	// Authorization returns the Proxy-Authorization value for each tunnel or forwarded
	// request. It may be nil.
	Authorization func() (string, error)
	// TLS configures the connection to an https proxy. Options.TLS applies inside the
	// tunnel.
	TLS *tls.Config
}

// errAhead reports early data from a proxy, which would be mistaken for the server's.
var errAhead = errors.New("the proxy sent unexpected data before the tunnel opened")

// via returns the proxy for u, or nil.
func (c *Client) via(u *url.URL) (*Proxy, error) {
	if c.opts.Proxy == nil {
		return nil, nil
	}
	p, err := c.opts.Proxy(u)
	switch {
	case err != nil:
		return nil, fmt.Errorf("choose proxy: %w", err)
	case p != nil && c.opts.HTTP2 && u.Scheme == "http":
		return nil, errors.New("HTTP/2 without TLS cannot go through a proxy")
	}
	return p, nil
}

// address returns u's host and port.
func address(u *url.URL) string {
	port := u.Port()
	if port == "" {
		port = map[string]string{"http": "80", "https": "443"}[u.Scheme]
	}
	return net.JoinHostPort(u.Hostname(), port)
}

// authorize adds the Proxy-Authorization header.
func (p *Proxy) authorize(h http.Header) error {
	if p.Authorization == nil {
		return nil
	}
	value, err := p.Authorization()
	if err != nil {
		return fmt.Errorf("proxy credentials: %w", err)
	}
	h.Set("Proxy-Authorization", value)
	return nil
}

// secure starts TLS with an https proxy.
func (p *Proxy) secure(ctx context.Context, conn net.Conn) (net.Conn, error) {
	if p.URL.Scheme != "https" {
		return conn, nil
	}
	config := &tls.Config{MinVersion: tls.VersionTLS12}
	if p.TLS != nil {
		config = p.TLS.Clone()
	}
	config.ServerName = p.URL.Hostname()
	secured := tls.Client(conn, config)
	if err := secured.HandshakeContext(ctx); err != nil {
		return nil, fmt.Errorf("TLS with the proxy: %w", err)
	}
	return secured, nil
}

// tunnel asks the proxy for a connection to addr.
func (p *Proxy) tunnel(ctx context.Context, conn net.Conn, addr string) error {
	ask := &http.Request{
		Method: http.MethodConnect, URL: &url.URL{Opaque: addr}, Host: addr,
		Header: http.Header{"User-Agent": {"leasehold"}},
	}
	if err := p.authorize(ask.Header); err != nil {
		return err
	}
	// The write and the read take no context, so close the connection to interrupt them.
	stop := context.AfterFunc(ctx, func() { _ = conn.Close() })
	err := p.connectTunnel(conn, ask)
	if !stop() && ctx.Err() != nil {
		return fmt.Errorf("ask for a tunnel: %w", ctx.Err())
	}
	return err
}

func (p *Proxy) connectTunnel(conn net.Conn, ask *http.Request) error {
	if err := ask.Write(conn); err != nil {
		return fmt.Errorf("ask for a tunnel: %w", err)
	}
	answers := bufio.NewReader(io.LimitReader(conn, maxAnswerHeaders))
	resp, err := http.ReadResponse(answers, ask)
	if err != nil {
		return fmt.Errorf("ask for a tunnel: %w", err)
	}
	_ = resp.Body.Close() // a CONNECT response has no body to read
	switch {
	case resp.StatusCode != http.StatusOK:
		return fmt.Errorf("the proxy refused the tunnel: %s", resp.Status)
	case answers.Buffered() > 0:
		return errAhead
	}
	return nil
}

// throughProxy prepares hreq for forwarding by a proxy. The request target must be the absolute
// URL, which net/http writes unchanged if the URL is opaque.
func throughProxy(hreq *http.Request, p *Proxy) error {
	u := *hreq.URL
	path := u.EscapedPath()
	if path == "" {
		path = "/"
	}
	u.Opaque = "//" + u.Host + path
	hreq.URL = &u
	return p.authorize(hreq.Header)
}
