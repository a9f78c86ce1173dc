package sendonce

import (
	"crypto/tls"
	"net"
	"net/http"
	"net/url"
	"time"
)

// Options configures a Client. Each field's zero value means its default.
type Options struct {
	// Connect bounds name lookup, TCP and TLS together. Default 5s.
	Connect time.Duration
	// FirstByte limits the wait for response headers after the request is written. By
	// default only the context applies.
	FirstByte time.Duration
	// Unacked limits how long the kernel retransmits, even if the process is frozen
	// (Linux only). Default 30s.
	Unacked time.Duration
	// MaxAnswer limits the response body, in bytes. Default 1 MiB.
	MaxAnswer int64
	// Idle is how long an idle connection is kept. Zero disables reuse, which avoids
	// racing with the server's idle close.
	Idle time.Duration
	// HTTP2 selects HTTP/2, with prior knowledge on plain TCP. Requests are not
	// multiplexed.
	HTTP2 bool
	// TLS is the base of each TLS connection's configuration.
	TLS *tls.Config
	// Proxy selects the proxy for u. A nil function or result means a direct
	// connection. The environment is not consulted.
	Proxy func(u *url.URL) (*Proxy, error)
}

const (
	maxAnswerHeaders = 256 << 10
	// A typical request fits in one write, so it gets one deadline check and is never partly sent.
	writeBuffer = 32 << 10
)

// Client sends requests at most once. It is safe for concurrent use. Use one per
// tool.
type Client struct {
	opts      Options
	dialer    net.Dialer
	transport *http.Transport
	pool      pool
}

// New returns a client. Close it when done.
func New(o Options) *Client {
	setDefault(&o.Connect, 5*time.Second)
	setDefault(&o.Unacked, 30*time.Second)
	setDefault(&o.MaxAnswer, 1<<20)

	c := &Client{
		opts:   o,
		dialer: net.Dialer{Control: boundUnacked(o.Unacked)},
		pool:   pool{idleFor: o.Idle, idle: make(map[string][]*conn)},
	}
	protocols := &http.Protocols{}
	if o.HTTP2 {
		protocols.SetHTTP2(true)
		protocols.SetUnencryptedHTTP2(true)
	} else {
		protocols.SetHTTP1(true)
	}
	c.transport = &http.Transport{
		DialContext:            c.dial,
		TLSClientConfig:        o.TLS,
		Protocols:              protocols,
		ResponseHeaderTimeout:  o.FirstByte,
		MaxResponseHeaderBytes: maxAnswerHeaders,
		WriteBufferSize:        writeBuffer,
		// A response is evidence, so it is stored and size-limited as it was received.
		DisableCompression: true,
	}
	return c
}

// Close closes idle connections without affecting requests in flight.
func (c *Client) Close() { c.pool.close() }

func setDefault[T int64 | time.Duration](field *T, value T) {
	if *field == 0 {
		*field = value
	}
}
