package cli

import (
	"fmt"
	"io"
	"time"
)

const (
	eraseLine        = "\r\x1b[K"
	progressInterval = 100 * time.Millisecond
)

// progress is a status line on a terminal. It writes nothing to a pipe or file.
type progress struct {
	out   io.Writer
	shown time.Time
}

func newProgress(w io.Writer) *progress {
	if tty, _ := terminal(w); !tty {
		w = io.Discard
	}
	return &progress{out: w}
}

func (p *progress) show(format string, args ...any) {
	if time.Since(p.shown) >= progressInterval {
		p.shown = time.Now()
		_, _ = fmt.Fprintf(p.out, eraseLine+format, args...)
	}
}

func (p *progress) clear() { _, _ = io.WriteString(p.out, eraseLine) }
