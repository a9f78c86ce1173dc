package wiretest

import (
	"bufio"
	"context"
	"crypto/tls"
	"fmt"
	"io"
	"net"
	"net/http"
	"sync"
	"testing"
)

// Ask is a request that the proxy received.
type Ask struct {
	Method, Target string
	Header         http.Header
}

// Manners configures a proxy. The zero value is a well-behaved one.
type Manners struct {
	// TLS, if set, makes the proxy's scheme https.
	TLS *tls.Config
	// Hosts redirects connections from one host:port to another.
	Hosts map[string]string
	// Refuse returns the status with which to reject a request, or 0 to accept it.
	Refuse func(Ask) int
	// Ahead is sent immediately after the CONNECT response, before the client has used the tunnel.
	Ahead string
	// Tunnel replaces [Copy] for CONNECT tunnels.
	Tunnel func(client, remote net.Conn)
}

// Proxy is an HTTP proxy that ends with the test.
type Proxy struct {
	Addr, URL string

	manners Manners

	mu    sync.Mutex // guards all below
	asked []Ask
	// open holds the client connections.
	open map[net.Conn]bool
}

// NewProxy starts a proxy on loopback.
func NewProxy(t testing.TB, m Manners) *Proxy {
	t.Helper()
	ln, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	p := &Proxy{Addr: ln.Addr().String(), manners: m, open: make(map[net.Conn]bool)}
	p.URL = "http://" + p.Addr
	if m.TLS != nil {
		p.URL = "https://" + p.Addr
	}
	var serving sync.WaitGroup
	serving.Go(func() {
		for {
			raw, err := ln.Accept()
			if err != nil {
				return
			}
			p.mu.Lock()
			p.open[raw] = true
			p.mu.Unlock()
			serving.Go(func() {
				defer p.gone(raw)
				if m.TLS != nil {
					p.serve(tls.Server(raw, m.TLS))
				} else {
					p.serve(raw)
				}
			})
		}
	})
	t.Cleanup(func() {
		_ = ln.Close()
		p.Die()
		serving.Wait()
	})
	return p
}

// Asked returns all requests so far.
func (p *Proxy) Asked() []Ask {
	p.mu.Lock()
	defer p.mu.Unlock()
	return append([]Ask(nil), p.asked...)
}

// Die closes every client connection, even in the middle of a request.
func (p *Proxy) Die() {
	p.mu.Lock()
	defer p.mu.Unlock()
	for c := range p.open {
		_ = c.Close()
	}
}

func (p *Proxy) gone(c net.Conn) {
	_ = c.Close()
	p.mu.Lock()
	defer p.mu.Unlock()
	delete(p.open, c)
}

func (p *Proxy) serve(c net.Conn) {
	br := bufio.NewReader(c)
	for {
		req, err := http.ReadRequest(br)
		if err != nil {
			return
		}
		ask := Ask{Method: req.Method, Target: req.RequestURI, Header: req.Header.Clone()}
		p.mu.Lock()
		p.asked = append(p.asked, ask)
		p.mu.Unlock()
		if p.manners.Refuse != nil {
			if status := p.manners.Refuse(ask); status != 0 {
				// Read the whole request first, as a filtering proxy does.
				_, _ = io.Copy(io.Discard, req.Body)
				_, _ = fmt.Fprintf(c, "HTTP/1.1 %d %s\r\nContent-Length: 2\r\nContent-Type: application/json\r\n\r\n{}", status, http.StatusText(status))
				continue
			}
		}
		if req.Method == http.MethodConnect {
			p.connect(c, req.RequestURI)
			return
		}
		if !p.forward(c, req) {
			return
		}
	}
}

func (p *Proxy) dial(ctx context.Context, network, addr string) (net.Conn, error) {
	if to, ok := p.manners.Hosts[addr]; ok {
		addr = to
	}
	return (&net.Dialer{}).DialContext(ctx, network, addr)
}

func (p *Proxy) connect(c net.Conn, addr string) {
	remote, err := p.dial(context.Background(), "tcp", addr)
	if err != nil {
		_, _ = io.WriteString(c, "HTTP/1.1 502 Bad Gateway\r\nContent-Length: 0\r\n\r\n")
		return
	}
	defer remote.Close()
	if _, err := io.WriteString(c, "HTTP/1.1 200 Connection established\r\n\r\n"+p.manners.Ahead); err != nil {
		return
	}
	if p.manners.Tunnel != nil {
		p.manners.Tunnel(c, remote)
		return
	}
	Copy(c, remote)
}

// Copy copies bytes in both directions until one side closes.
func Copy(client, remote net.Conn) {
	var both sync.WaitGroup
	both.Go(func() { _, _ = io.Copy(remote, client); _ = remote.Close(); _ = client.Close() })
	both.Go(func() { _, _ = io.Copy(client, remote); _ = remote.Close(); _ = client.Close() })
	both.Wait()
}

func (p *Proxy) forward(c net.Conn, req *http.Request) bool {
	req.RequestURI = ""
	req.Header.Del("Proxy-Authorization")
	through := &http.Transport{DialContext: p.dial, DisableKeepAlives: true}
	resp, err := through.RoundTrip(req)
	if err != nil {
		_, _ = io.WriteString(c, "HTTP/1.1 502 Bad Gateway\r\nContent-Length: 0\r\n\r\n")
		return true
	}
	defer resp.Body.Close()
	return resp.Write(c) == nil && !resp.Close
}
