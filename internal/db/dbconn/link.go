package dbconn

import (
	"context"
	"net"
	"slices"
	"strconv"
	"sync"
	"sync/atomic"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgconn"
)

// errReplaced is the error of a connection that a [Monitor] has closed.
const errReplaced = Reason("the server stopped responding, and another primary has replaced it")

// link tracks the sockets of one connection. Those include the socket of the cancel request that pgx sends after an I/O
// error. pgx keeps the connection's pool slot until that request ends, for up to 15 s.
type link struct {
	server    string // the primary's start time; set before the link joins its monitor
	listening atomic.Bool
	aborted   context.Context // ends all dials and sockets
	abort     context.CancelFunc

	mu      sync.Mutex        // guards the fields below, and socket.closed
	names   map[string]string // host names by IP address
	last    *socket           // the newest socket
	pending int               // dials, reads and writes in progress
	since   time.Time         // when pending last became positive
	heard   time.Time         // when data last arrived
}

// newLink makes config resolve and dial through a new link.
func newLink(config *pgx.ConnConfig) *link {
	l := &link{names: map[string]string{}}
	l.aborted, l.abort = context.WithCancel(context.Background())
	lookup, dial := config.LookupFunc, config.DialFunc
	config.LookupFunc = func(ctx context.Context, host string) ([]string, error) {
		ips, err := lookup(ctx, host)
		l.mu.Lock()
		defer l.mu.Unlock()
		for _, ip := range ips {
			l.names[ip] = host
		}
		return ips, err
	}
	config.DialFunc = func(ctx context.Context, network, address string) (net.Conn, error) {
		if l.aborted.Err() != nil {
			return nil, errReplaced
		}
		ctx, cancel := context.WithCancel(ctx)
		defer cancel()
		defer context.AfterFunc(l.aborted, cancel)()
		l.begin()
		conn, err := dial(ctx, network, address)
		if err := l.end(false, err); err != nil {
			return nil, err
		}
		s := &socket{Conn: conn, link: l, address: address}
		s.release = context.AfterFunc(l.aborted, func() { _ = conn.Close() })
		l.mu.Lock()
		defer l.mu.Unlock()
		l.last = s
		return s, nil
	}
	return l
}

// established marks the newest socket as the connection's own, and returns where it leads. closed
// is called when that socket is closed.
func (l *link) established(closed func()) endpoint {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.last.closed = closed
	ip, port, _ := net.SplitHostPort(l.last.address) // both are empty for a Unix socket
	return endpoint{host: l.names[ip], ip: ip, port: port}
}

func (l *link) begin() {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.pending++
	if l.pending == 1 {
		l.since = time.Now()
	}
}

// end completes begin, and returns the error to report for the I/O.
func (l *link) end(received bool, err error) error {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.pending--
	if received {
		l.heard = time.Now()
	}
	if err != nil && l.aborted.Err() != nil {
		return errReplaced
	}
	return err
}

func (l *link) quietFor() time.Duration {
	l.mu.Lock()
	defer l.mu.Unlock()
	return time.Since(l.heard)
}

func (l *link) waitingFor() time.Duration {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.pending == 0 || l.listening.Load() {
		return 0
	}
	return time.Since(l.since)
}

// socket reports its I/O to its link.
type socket struct {
	net.Conn

	link    *link
	address string
	release func() bool // detaches the socket from link.aborted
	closed  func()      // nil unless this is the established connection
}

func (s *socket) Read(p []byte) (int, error) {
	s.link.begin()
	n, err := s.Conn.Read(p)
	return n, s.link.end(n > 0, err)
}

func (s *socket) Write(p []byte) (int, error) {
	s.link.begin()
	n, err := s.Conn.Write(p)
	return n, s.link.end(false, err)
}

func (s *socket) Close() error {
	s.release()
	s.link.mu.Lock()
	closed := s.closed
	s.link.mu.Unlock()
	if closed != nil {
		closed()
	}
	return s.Conn.Close()
}

// endpoint is a host of a connection string, and one of its addresses.
type endpoint struct{ host, ip, port string }

// moveFirst makes config try e before its other hosts. Otherwise a silent host would delay every
// new connection by the connect timeout, which is more than a lease renewal can wait.
func (e endpoint) moveFirst(config *pgx.ConnConfig) {
	first := &pgconn.FallbackConfig{Host: config.Host, Port: config.Port, TLSConfig: config.TLSConfig}
	hosts := matchesFirst(append([]*pgconn.FallbackConfig{first}, config.Fallbacks...), func(h *pgconn.FallbackConfig) bool {
		return h.Host == e.host && strconv.Itoa(int(h.Port)) == e.port
	})
	config.Host, config.Port, config.TLSConfig, config.Fallbacks = hosts[0].Host, hosts[0].Port, hosts[0].TLSConfig, hosts[1:]
	lookup := config.LookupFunc
	config.LookupFunc = func(ctx context.Context, host string) ([]string, error) {
		ips, err := lookup(ctx, host)
		return matchesFirst(ips, func(ip string) bool { return ip == e.ip }), err
	}
}

// matchesFirst is a stable partition.
func matchesFirst[T any](list []T, match func(T) bool) []T {
	front := slices.DeleteFunc(slices.Clone(list), func(v T) bool { return !match(v) })
	return append(front, slices.DeleteFunc(slices.Clone(list), match)...)
}
