package sendonce

import (
	"errors"
	"net"
	"sync"
	"time"
)

var errSealed = errors.New("the connection was abandoned")

// gate wraps the TCP connection, directly above the operating system. It allows writes only while
// the current request may still be sent.
type gate struct {
	net.Conn

	mu sync.Mutex // guards all below
	// may is called before every write, and refuses the write by returning an error. It is nil while no request uses
	// the connection, as during a handshake or for HTTP/2 control frames between requests.
	may func() error
	// begun reports whether a write was allowed since admit. The request may then have been sent.
	//
	// Invariant: it is set before the write, never after it.
	begun   bool
	beganAt time.Time
	written int64
	// writing counts the writes in progress. idle is closed when the last one ends, and is nil
	// while there is none.
	writing int
	idle    chan struct{}
	// answered reports whether data was received after the first write.
	answered bool
	// sealed, once set, is the error with which all writes are refused. seal sets it and reads begun under one lock, so no
	// write can begin after the request was reported as not sent.
	sealed error
	// refused is the error from may, if any. The transport would only report a broken connection.
	refused error
}

// admit assigns the connection to a request.
func (g *gate) admit(may func() error) {
	g.mu.Lock()
	defer g.mu.Unlock()
	g.may, g.begun, g.answered, g.beganAt, g.written = may, false, false, time.Time{}, 0
}

// dismiss releases the connection after a complete exchange.
func (g *gate) dismiss() {
	g.mu.Lock()
	defer g.mu.Unlock()
	g.may = nil
}

// seal refuses all further writes. It reports whether any of the request may have been sent, and
// the error from may, if any.
func (g *gate) seal() (begun bool, refused error) {
	g.mu.Lock()
	defer g.mu.Unlock()
	if g.sealed == nil {
		g.sealed = errSealed
	}
	return g.begun, g.refused
}

// sent reports what has been written since admit.
func (g *gate) sent() (begun bool, at time.Time, written int64) {
	g.mu.Lock()
	defer g.mu.Unlock()
	return g.begun, g.beganAt, g.written
}

// Close implements net.Conn. The transport also calls it when it abandons a request. If the
// request's outcome is unknown, Close discards the kernel's send buffer, so that a retransmission
// cannot deliver the request much later.
func (g *gate) Close() error {
	g.mu.Lock()
	unknown := g.begun && g.may != nil && (!g.answered || g.may() != nil)
	g.mu.Unlock()
	if unknown {
		g.reset()
	}
	return g.Conn.Close()
}

// abort closes the connection and discards the kernel's send buffer.
func (g *gate) abort() {
	g.reset()
	_ = g.Conn.Close()
}

func (g *gate) reset() {
	if tcp, ok := g.Conn.(interface{ SetLinger(sec int) error }); ok {
		_ = tcp.SetLinger(0) // best effort: the connection may be gone already
	}
}

// Read implements net.Conn.
func (g *gate) Read(p []byte) (int, error) {
	n, err := g.Conn.Read(p)
	if n > 0 {
		g.mu.Lock()
		g.answered = g.answered || g.begun
		g.mu.Unlock()
	}
	return n, err
}

// Write implements net.Conn.
func (g *gate) Write(p []byte) (int, error) {
	if err := g.pass(); err != nil {
		return 0, err
	}
	n, err := g.Conn.Write(p)
	g.mu.Lock()
	g.written += int64(n)
	g.writing--
	if g.writing == 0 {
		close(g.idle)
		g.idle = nil
	}
	g.mu.Unlock()
	return n, err
}

// waitForWrites waits up to limit until no write is in progress. A response can arrive before the
// request's write has returned.
func (g *gate) waitForWrites(limit time.Duration) {
	g.mu.Lock()
	idle := g.idle
	g.mu.Unlock()
	if idle == nil {
		return
	}
	timer := time.NewTimer(limit)
	defer timer.Stop()
	select {
	case <-idle:
	case <-timer.C:
	}
}

func (g *gate) pass() error {
	g.mu.Lock()
	defer g.mu.Unlock()
	if g.sealed != nil {
		return g.sealed
	}
	if g.may == nil {
		g.begin()
		return nil
	}
	// This is the last check before the system call. It is repeated for every write, because a
	// server acts when a request's last byte arrives.
	if err := g.may(); err != nil {
		g.sealed, g.refused = err, err
		return err
	}
	if !g.begun {
		g.begun, g.beganAt = true, time.Now()
	}
	g.begin()
	return nil
}

// begin records that a write is in progress. mu must be held.
func (g *gate) begin() {
	g.writing++
	if g.writing == 1 {
		g.idle = make(chan struct{})
	}
}
