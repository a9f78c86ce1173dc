// Package httpclient adds a tool's authentication, TLS and proxy settings to package
// sendonce. The HTTP and MCP adapters share it.
//
// Secrets and certificates are read for each request or token, and every secret is
// added to the tool's redactor before it is sent. A refused token is replaced for the
// next request; the refused request is never repeated.
package httpclient

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"time"

	"github.com/leasehold/leasehold/internal/tool/secret"
	"github.com/leasehold/leasehold/pkg/tools/internal/verdict"
	"github.com/leasehold/leasehold/pkg/tools/sendonce"
)

// Client sends requests at most once. It is safe for concurrent use.
type Client struct {
	link *link
	auth identity // nil without auth
}

const maxTokenResponse = 64 << 10

// New checks the settings and the files and variables that they name. It opens no
// connection. It ignores o.TLS and o.Proxy.
func New(s Settings, known *secret.Redactor, o sendonce.Options) (*Client, error) {
	check := &checker{}
	identify, route := check.auth(s), check.proxy(s.Proxy)
	check.tls(s)
	if len(check.errs) > 0 {
		return nil, errors.Join(check.errs...)
	}
	c := &Client{link: &link{tls: s.TLS, proxyCA: s.Proxy.CAFile, choose: route(known), options: o}}
	var identityErr error
	if identify != nil {
		// Tokens come from another host, often a public provider for a private API.
		tokens := &link{
			tls: s.TLS, also: true, proxyCA: s.Proxy.CAFile, choose: c.link.choose,
			options: sendonce.Options{Connect: o.Connect, MaxAnswer: maxTokenResponse},
		}
		tokens.tls.ServerName = ""
		c.auth = identify(known, tokenTransport(tokens.usable))
		identityErr = c.auth.verify()
	}
	if err := errors.Join(identityErr, c.verifyRoute(s)); err != nil {
		c.Close()
		return nil, err
	}
	return c, nil
}

// verifyRoute reads the certificates and the proxy settings of each URL.
func (c *Client) verifyRoute(s Settings) error {
	if _, err := c.link.client(); err != nil || c.link.choose == nil {
		return err
	}
	for i, raw := range s.allURLs() {
		u, err := url.Parse(raw)
		if err != nil {
			continue // the caller checks its URLs
		}
		p, err := c.link.choose(u)
		if err != nil {
			return err
		}
		if p == nil {
			continue
		}
		if p.Authorization != nil {
			if _, err := p.Authorization(); err != nil {
				return err
			}
		}
		if c.link.options.HTTP2 && u.Scheme == "http" && i < len(s.URLs) {
			return errors.New("http2: without TLS it cannot go through a proxy")
		}
	}
	return nil
}

// Anonymous returns a view of c that sends no Authorization header.
func (c *Client) Anonymous() *Client { return &Client{link: c.link} }

// TokenTimeout returns how long a request may wait for a token before it is sent.
func (c *Client) TokenTimeout() time.Duration {
	if c.auth == nil {
		return 0
	}
	return c.auth.maxWait()
}

// Close stops token requests and closes idle connections.
func (c *Client) Close() {
	if c.auth != nil {
		c.auth.close()
	}
	c.link.close()
}

// Do is [sendonce.Client.Do]. An error means that the request was not sent.
func (c *Client) Do(ctx context.Context, req sendonce.Request) (sendonce.Exchange, error) {
	client, err := c.prepare(ctx, req)
	if err != nil {
		return sendonce.Exchange{}, err
	}
	x := client.Do(ctx, req)
	c.observe(req, x)
	return x, nil
}

// Stream is [sendonce.Client.Stream].
func (c *Client) Stream(ctx context.Context, req sendonce.Request) (sendonce.Exchange, io.ReadCloser) {
	client, err := c.prepare(ctx, req)
	if err != nil {
		return sendonce.Exchange{Err: err}, nil
	}
	x, body := client.Stream(ctx, req)
	c.observe(req, x)
	return x, body
}

// prepare sets the Authorization header. However long a token takes, sendonce checks
// the deadline again before the first byte.
func (c *Client) prepare(ctx context.Context, req sendonce.Request) (*sendonce.Client, error) {
	client, err := c.link.usable()
	if err != nil || c.auth == nil {
		return client, err
	}
	value, err := c.auth.header(ctx)
	if err != nil {
		return nil, verdict.BeforeRequest(fmt.Errorf("no credentials: %w", err))
	}
	req.Header.Set("Authorization", value)
	return client, nil
}

func (c *Client) observe(req sendonce.Request, x sendonce.Exchange) {
	if (x.Status == http.StatusUnauthorized || x.Status == http.StatusForbidden) && c.auth != nil {
		c.auth.refused(req.Header.Get("Authorization"), x.Status)
	}
}
