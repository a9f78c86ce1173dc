package lab

import (
	"errors"
	"io"
	"net"
	"net/url"
	"slices"
	"sync"
	"time"
)

// Proxy is a TCP proxy that can delay traffic, reset connections, or hold traffic without sending a
// FIN.
type Proxy struct {
	listener net.Listener
	work     sync.WaitGroup

	mu        sync.Mutex // guards all below
	upstreams []string
	routed    int // connections that have been given an upstream
	links     map[*link]struct{}
	open      chan struct{} // closed while traffic passes
	mute      bool          // only the server's data is held
	held      int           // bytes from clients that are being held
	pause     time.Duration
	cuts      int // replies still to cut
	cutAbove  int // minimum request size for a cut
	cut       int // replies cut so far
	closed    bool
}

// link is one connection through the Proxy.
type link struct {
	client, server *net.TCPConn
	// hello holds the first bytes from the client. For PostgreSQL that is the startup message, with
	// user, database and application_name.
	hello []byte
	// cutOnReply resets the connection when the server next sends data.
	cutOnReply bool
}

// NewProxy starts a proxy to an address, or to the host of a URL.
func NewProxy(t T, target string) *Proxy {
	t.Helper()
	if u, err := url.Parse(target); err == nil && u.Host != "" {
		target = u.Host
	}
	var lc net.ListenConfig
	l, err := lc.Listen(t.Context(), "tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatalf("listen: %v", err)
	}
	passing := make(chan struct{})
	close(passing)
	p := &Proxy{listener: l, upstreams: []string{target}, links: map[*link]struct{}{}, open: passing}
	p.work.Go(p.accept)
	t.Cleanup(p.close)
	return p
}

// Address returns the address on which the proxy listens.
func (p *Proxy) Address() string { return p.listener.Addr().String() }

// Through rewrites a URL or connection string to use the proxy.
func (p *Proxy) Through(target string) string {
	u, err := url.Parse(target)
	if err != nil {
		panic(err)
	}
	u.Host = p.Address()
	return u.String()
}

// Wrap returns db with connection strings that use the proxy.
func (p *Proxy) Wrap(db Database) Database { return proxiedDatabase{db, p} }

type proxiedDatabase struct {
	db    Database
	proxy *Proxy
}

func (d proxiedDatabase) DSN(role string) string { return d.proxy.Through(d.db.DSN(role)) }

// BlackHole holds all traffic in both directions, including FINs and new connections. Restore
// delivers the held data, as TCP would.
func (p *Proxy) BlackHole() { p.stop(false) }

// Mute holds only the server's data. The server executes the client's requests, but the client gets
// no replies.
func (p *Proxy) Mute() { p.stop(true) }

func (p *Proxy) stop(mute bool) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.mute, p.held = mute, 0
	select {
	case <-p.open:
		p.open = make(chan struct{})
	default:
	}
}

// Restore delivers the held data and lets traffic pass again.
func (p *Proxy) Restore() {
	p.mu.Lock()
	defer p.mu.Unlock()
	select {
	case <-p.open:
	default:
		close(p.open)
	}
}

// Redirect sends new connections to another target, as a database endpoint does after a failover.
// Use Reset to end the existing ones.
func (p *Proxy) Redirect(target string) {
	if u, err := url.Parse(target); err == nil && u.Host != "" {
		target = u.Host
	}
	p.Balance(target)
}

// Balance sends new connections to the addresses in turn. Existing connections keep their server,
// as they do when the endpoints of a Kubernetes Service change.
func (p *Proxy) Balance(addresses ...string) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.upstreams = slices.Clone(addresses)
}

// Routed returns the number of connections that have been assigned to a server.
func (p *Proxy) Routed() int {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.routed
}

// Held returns the number of bytes that clients have sent into the black hole.
func (p *Proxy) Held() int {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.held
}

// Delay delays all traffic by d.
func (p *Proxy) Delay(d time.Duration) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.pause = d
}

// CutReplies resets the next n connections that carry a request larger than above bytes. Each is
// reset when the reply arrives, so the request is executed but not acknowledged. CutReplies returns
// the number of replies cut so far.
func (p *Proxy) CutReplies(n, above int) (before int) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.cuts, p.cutAbove = n, above
	return p.cut
}

// markForCut marks a connection for a cut if its request is large enough.
func (p *Proxy) markForCut(l *link, sent int) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.cuts > 0 && sent > p.cutAbove && !l.cutOnReply {
		p.cuts--
		l.cutOnReply = true
	}
}

// cutOff resets a marked connection, and reports whether it did.
func (p *Proxy) cutOff(l *link) bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	if l.cutOnReply {
		p.cut++
		l.abort()
	}
	return l.cutOnReply
}

// Reset sends an RST on the connections that match, or on all if match is nil. It returns their
// number.
func (p *Proxy) Reset(match func(hello []byte) bool) int {
	p.mu.Lock()
	defer p.mu.Unlock()
	n := 0
	for l := range p.links {
		if match == nil || match(slices.Clone(l.hello)) {
			l.abort()
			n++
		}
	}
	return n
}

func (l *link) abort() {
	for _, c := range []*net.TCPConn{l.client, l.server} {
		_ = c.SetLinger(0) // an RST instead of a FIN
		_ = c.Close()
	}
}

func (p *Proxy) close() {
	p.mu.Lock()
	p.closed = true
	p.mu.Unlock()
	_ = p.listener.Close()
	p.Restore()
	p.Reset(nil)
	p.work.Wait()
}

func (p *Proxy) accept() {
	for {
		c, err := p.listener.Accept()
		if err != nil {
			return
		}
		p.work.Go(func() { p.serve(c.(*net.TCPConn)) })
	}
}

func (p *Proxy) serve(client *net.TCPConn) {
	p.pass(true)
	p.mu.Lock()
	upstream := p.upstreams[p.routed%len(p.upstreams)]
	p.routed++
	p.mu.Unlock()
	server, err := net.DialTimeout("tcp", upstream, 5*time.Second) //nolint:noctx // loopback, and bounded
	if err != nil {
		_ = client.Close()
		return
	}
	l := &link{client: client, server: server.(*net.TCPConn)}
	p.mu.Lock()
	if p.closed {
		p.mu.Unlock()
		l.abort()
		return
	}
	p.links[l] = struct{}{}
	p.mu.Unlock()

	var both sync.WaitGroup
	both.Go(func() { p.copy(l.server, l.client, l, true) })
	both.Go(func() { p.copy(l.client, l.server, l, false) })
	both.Wait()
	p.mu.Lock()
	delete(p.links, l)
	p.mu.Unlock()
	_ = l.client.Close()
	_ = l.server.Close()
}

// copy forwards one direction of a connection until the source closes.
func (p *Proxy) copy(to, from *net.TCPConn, l *link, client bool) {
	buffer := make([]byte, 32<<10)
	for {
		n, err := from.Read(buffer)
		p.hold(n, client)
		p.pass(client)
		if n > 0 {
			if client {
				p.recordHello(l, buffer[:n])
				p.markForCut(l, n)
			} else if p.cutOff(l) {
				return
			}
			if _, err := to.Write(buffer[:n]); err != nil {
				_ = from.Close()
				return
			}
		}
		switch {
		case errors.Is(err, io.EOF):
			_ = to.CloseWrite()
			return
		case err != nil:
			_ = to.SetLinger(0)
			_ = to.Close()
			return
		}
	}
}

// recordHello keeps the first bytes from a client.
func (p *Proxy) recordHello(l *link, sent []byte) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if len(l.hello) < 1024 {
		l.hello = append(l.hello, sent...)
	}
}

// hold counts the bytes that a client sends into the black hole.
func (p *Proxy) hold(n int, client bool) {
	p.mu.Lock()
	defer p.mu.Unlock()
	select {
	case <-p.open:
	default:
		if client && !p.mute {
			p.held += n
		}
	}
}

// pass blocks until traffic from the client, or from the server, may pass.
func (p *Proxy) pass(client bool) {
	p.mu.Lock()
	open, pause, mute := p.open, p.pause, p.mute
	p.mu.Unlock()
	if pause > 0 {
		<-time.After(pause)
	}
	if client && mute {
		return
	}
	<-open
}
