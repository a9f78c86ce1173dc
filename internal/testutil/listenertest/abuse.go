package listenertest

import (
	"bufio"
	"crypto/tls"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"strings"
	"testing"
	"time"
)

const (
	// Limit is how long a listener may take to close a connection. [Hurry] lowers the server's
	// timeouts well below it.
	Limit = 15 * time.Second
	// drip is the pause between the bytes of a slow client. It is far below every timeout, so an
	// idle timeout alone would never fire.
	drip = 20 * time.Millisecond
	// flood is more data than any listener may read before it responds.
	flood = 64 << 20
)

// Hurry divides a server's timeouts by ten to speed up a test. Call it before the server runs.
// Unset timeouts stay unset.
func Hurry(s *http.Server) {
	for _, limit := range []*time.Duration{&s.ReadHeaderTimeout, &s.ReadTimeout, &s.WriteTimeout, &s.IdleTimeout} {
		*limit /= 10
	}
}

// Listener describes the server under test.
type Listener struct {
	Address string
	// TLS, if not nil, is the client's TLS configuration.
	TLS *tls.Config
	// Get is a path for GET requests. Post is a path that accepts a body when Header is sent.
	Get, Post string
	Header    http.Header
}

// CutsOff checks that the server closes the connections of slow, idle and oversized requests.
func CutsOff(t *testing.T, l Listener) {
	t.Run("a handshake or request that never begins", func(t *testing.T) {
		t.Parallel()
		conn := l.dial(t)
		if n, err := conn.Read(make([]byte, 1)); err == nil || timedOut(err) {
			t.Errorf("%d bytes, %v", n, err)
		}
	})
	t.Run("a header that never ends", func(t *testing.T) {
		t.Parallel()
		l.drips(t, "GET "+l.Get+" HTTP/1.1\r\nHost: "+l.Address+"\r\nX-Slow: ")
	})
	t.Run("a body that never ends", func(t *testing.T) {
		t.Parallel()
		l.drips(t, l.post(1000))
	})
	t.Run("an idle connection", func(t *testing.T) {
		t.Parallel()
		conn := l.secure(t)
		send(t, conn, "GET "+l.Get+" HTTP/1.1\r\nHost: "+l.Address+"\r\n\r\n")
		responses := bufio.NewReader(conn)
		if closes := readResponse(t, responses); closes {
			t.Error("it was closed at once")
		}
		if _, err := responses.ReadByte(); err == nil || timedOut(err) {
			t.Errorf("it stays open: %v", err)
		}
	})
	t.Run("a header that is too long", func(t *testing.T) {
		t.Parallel()
		conn := l.secure(t)
		// The server may respond before the write finishes.
		_, _ = io.WriteString(conn, "GET "+l.Get+" HTTP/1.1\r\nHost: "+l.Address+"\r\nX-Long: "+strings.Repeat("x", 1<<20)+"\r\n\r\n")
		resp, err := http.ReadResponse(bufio.NewReader(conn), nil)
		if err != nil {
			// Closing a connection with unread data can reset it before the response is read.
			if timedOut(err) {
				t.Error(err)
			}
			return
		}
		defer resp.Body.Close()
		if resp.StatusCode != http.StatusRequestHeaderFieldsTooLarge {
			t.Errorf("answered with %s", resp.Status)
		}
	})
	t.Run("a body that is too long", func(t *testing.T) {
		t.Parallel()
		conn := l.secure(t)
		send(t, conn, l.post(flood))
		written := 0
		for chunk := make([]byte, 64<<10); written < flood; {
			n, err := conn.Write(chunk)
			written += n
			if err != nil {
				break
			}
		}
		// written includes the data in both kernels' buffers.
		if written > flood/2 {
			t.Errorf("it took in %d bytes", written)
		}
	})
}

// dial opens a TCP connection without sending anything.
func (l Listener) dial(t *testing.T) net.Conn {
	t.Helper()
	conn, err := (&net.Dialer{Timeout: Limit}).DialContext(t.Context(), "tcp", l.Address)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = conn.Close() })
	if err := conn.SetDeadline(time.Now().Add(Limit)); err != nil {
		t.Fatal(err)
	}
	return conn
}

// secure opens a connection and completes the TLS handshake, if there is one.
func (l Listener) secure(t *testing.T) net.Conn {
	t.Helper()
	conn := l.dial(t)
	if l.TLS == nil {
		return conn
	}
	secured := tls.Client(conn, l.TLS)
	if err := secured.HandshakeContext(t.Context()); err != nil {
		t.Fatal(err)
	}
	return secured
}

// post returns the header of a POST request with a body of length bytes.
func (l Listener) post(length int) string {
	var head strings.Builder
	fmt.Fprintf(&head, "POST %s HTTP/1.1\r\nHost: %s\r\nContent-Length: %d\r\n", l.Post, l.Address, length)
	for name := range l.Header {
		fmt.Fprintf(&head, "%s: %s\r\n", name, l.Header.Get(name))
	}
	return head.String() + "\r\n"
}

// drips sends begin, then one byte at a time until the server closes the connection.
func (l Listener) drips(t *testing.T, begin string) {
	t.Helper()
	conn := l.secure(t)
	send(t, conn, begin)
	gone := make(chan error, 1)
	go func() {
		_, err := io.Copy(io.Discard, conn) // discard a response that precedes the close
		gone <- err
	}()
	tick := time.NewTicker(drip)
	defer tick.Stop()
	for {
		select {
		case err := <-gone:
			if timedOut(err) {
				t.Errorf("it was still listening after %v", Limit)
			}
			return
		case <-tick.C:
			// Ignore a write error. The reader reports the closed connection.
			_, _ = io.WriteString(conn, "x")
		}
	}
}

func send(t *testing.T, conn net.Conn, text string) {
	t.Helper()
	if _, err := io.WriteString(conn, text); err != nil {
		t.Fatal(err)
	}
}

// readResponse reads a response and reports whether it closes the connection.
func readResponse(t *testing.T, r *bufio.Reader) bool {
	t.Helper()
	resp, err := http.ReadResponse(r, nil)
	if err != nil {
		t.Fatal(err)
	}
	defer resp.Body.Close()
	if _, err := io.Copy(io.Discard, resp.Body); err != nil {
		t.Fatal(err)
	}
	return resp.Close
}

func timedOut(err error) bool {
	var timeout net.Error
	return errors.As(err, &timeout) && timeout.Timeout()
}
