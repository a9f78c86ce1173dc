package mcptool

import (
	"log/slog"
	"sync"

	"github.com/leasehold/leasehold/pkg/tools/internal/secret"
)

const (
	maxStderrLines = 200
	maxStderrTail  = 2 << 10
)

// stderr passes what a server complains about to the log, a little at a time,
// and keeps the end of it for whoever wants to know why it did not start.
type stderr struct {
	known *secret.Redactor
	log   *slog.Logger

	mu    sync.Mutex
	lines int    // guarded by mu
	tail  []byte // guarded by mu
	cut   bool   // guarded by mu; something went before tail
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

// end is the end of what was written, without secrets.
func (s *stderr) end() string {
	s.mu.Lock()
	defer s.mu.Unlock()
	tail := s.tail
	if s.cut {
		return string(s.known.Tail(tail))
	}
	return string(s.known.Bytes(tail))
}
