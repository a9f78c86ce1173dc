package mcptool

import (
	"log/slog"
	"sync"

	"github.com/leasehold/leasehold/internal/tool/secret"
)

const (
	maxStderrLines = 200
	maxStderrTail  = 2 << 10
)

// stderr logs a limited amount of a server's standard error. It keeps the end, to explain a failed
// start.
type stderr struct {
	known *secret.Redactor
	log   *slog.Logger

	mu    sync.Mutex
	lines int    // guarded by mu
	tail  []byte // guarded by mu
	cut   bool   // guarded by mu; earlier output was dropped
}

func (s *stderr) Write(b []byte) (int, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.tail = append(s.tail, b...)
	if more := len(s.tail) - maxStderrTail; more > 0 {
		s.tail, s.cut = append([]byte(nil), s.tail[more:]...), true
	}
	if s.lines < maxStderrLines && s.log != nil {
		s.lines++
		s.log.Info("mcp server wrote to stderr", "text", s.known.Line(string(b[:min(len(b), 2000)])))
	}
	return len(b), nil
}

// stopLogging is called before the server gets protected values, which it may print at any later time.
func (s *stderr) stopLogging() {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.lines = maxStderrLines
}

// end returns the redacted end of the output.
func (s *stderr) end() string {
	s.mu.Lock()
	defer s.mu.Unlock()
	tail := s.tail
	if s.cut {
		return string(s.known.Tail(tail))
	}
	return string(s.known.Bytes(tail))
}
