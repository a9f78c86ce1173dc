package sendonce

import (
	"context"
	"fmt"
	"net"
	"net/http"
	"net/url"
	"slices"
	"sync"
	"time"
)

// maxAge ends the reuse of a connection, so that steady calls follow a host name to its new address.
const maxAge = time.Minute

// conn is a connection. It serves one request at a time, even over HTTP/2. Multiplexing would save
// handshakes, but a write could then no longer be attributed to a request.
type conn struct {
	*http.ClientConn

	gate   *gate
	key    string
	opened time.Time
	reused bool
	expiry *time.Timer
	// idleSince lets the pool discard a connection that was idle too long even if the expiry timer is late, as after a
	// process freeze.
	idleSince time.Time
}

// abort resets a connection whose request has an unknown outcome.
func (c *conn) abort() {
	c.gate.abort()
	_ = c.Close()
}

// hangUp closes a connection that has no request in flight.
func (c *conn) hangUp() {
	c.gate.dismiss()
	_ = c.Close()
}

// pool keeps idle connections by scheme and address.
type pool struct {
	idleFor time.Duration

	mu     sync.Mutex // guards all below
	idle   map[string][]*conn
	closed bool
}

// take returns the most recently used connection, which the server is least likely to close, or
// nil.
func (p *pool) take(key string) *conn {
	p.mu.Lock()
	defer p.mu.Unlock()
	for {
		list := p.idle[key]
		if len(list) == 0 {
			return nil
		}
		c := list[len(list)-1]
		p.idle[key] = list[:len(list)-1]
		c.expiry.Stop()
		if c.Err() == nil && c.Available() > 0 && time.Since(c.idleSince) < p.idleFor && time.Since(c.opened) < maxAge {
			c.reused = true
			return c
		}
		c.hangUp()
	}
}

// put keeps c for the next request.
func (p *pool) put(c *conn) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.closed {
		c.hangUp()
		return
	}
	p.idle[c.key] = append(p.idle[c.key], c)
	c.idleSince = time.Now()
	c.expiry = time.AfterFunc(p.idleFor, func() { p.expire(c) })
}

func (p *pool) expire(c *conn) {
	p.mu.Lock()
	i := slices.Index(p.idle[c.key], c)
	if i >= 0 {
		p.idle[c.key] = slices.Delete(p.idle[c.key], i, i+1)
	}
	p.mu.Unlock()
	if i >= 0 {
		c.hangUp()
	}
}

func (p *pool) close() {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.closed = true
	for _, list := range p.idle {
		for _, c := range list {
			c.expiry.Stop()
			c.hangUp()
		}
	}
	p.idle = nil
}

// dialed passes values between connect and the dial function, through the context.
type dialed struct {
	// gate is set by dial. The transport wraps it in TLS and does not expose it.
	gate *gate
	// proxy is nil for a direct connection.
	proxy  *Proxy
	tunnel bool
}

type dialedKey struct{}

func (c *Client) dial(ctx context.Context, network, addr string) (net.Conn, error) {
	d, ok := ctx.Value(dialedKey{}).(*dialed)
	if !ok {
		d = &dialed{}
	}
	if d.proxy == nil {
		return c.dialGate(ctx, network, addr, d)
	}
	g, err := c.dialGate(ctx, network, address(d.proxy.URL), d)
	if err != nil {
		return nil, fmt.Errorf("proxy: %w", err)
	}
	conn, err := d.proxy.secure(ctx, g)
	if err == nil && d.tunnel {
		err = d.proxy.tunnel(ctx, conn, addr)
	}
	if err != nil {
		return nil, err // connect closes the gate
	}
	return conn, nil
}

func (c *Client) dialGate(ctx context.Context, network, addr string, d *dialed) (net.Conn, error) {
	raw, err := c.dialer.DialContext(ctx, network, addr)
	if err != nil {
		return nil, err
	}
	d.gate = &gate{Conn: raw}
	return d.gate, nil
}

// connect returns an idle or new connection to u's host or its proxy.
func (c *Client) connect(ctx context.Context, u *url.URL, proxy *Proxy) (*conn, error) {
	addr := address(u)
	key := u.Scheme + "://" + addr
	if proxy != nil {
		key += " by " + proxy.URL.String()
	}
	if idle := c.pool.take(key); idle != nil {
		return idle, nil
	}
	ctx, cancel := context.WithTimeout(ctx, c.opts.Connect)
	defer cancel()
	d := &dialed{proxy: proxy, tunnel: u.Scheme == "https"}
	cc, err := c.transport.NewClientConn(context.WithValue(ctx, dialedKey{}, d), u.Scheme, addr)
	if err != nil {
		if d.gate != nil {
			// After a failed handshake, the transport would only close the connection
			// asynchronously.
			d.gate.abort()
		}
		return nil, err
	}
	return &conn{ClientConn: cc, gate: d.gate, key: key, opened: time.Now()}, nil
}
