package cli

import (
	"fmt"
	"io"
	"os"
	"strings"

	"golang.org/x/term"

	"github.com/leasehold/leasehold/internal/text/textfmt"
)

// screen redraws a frame in place at the terminal's cursor. The last frame remains afterwards.
type screen struct {
	out           io.Writer
	width, height int
	drawn         int
}

// newScreen returns nil if the output is not a terminal or another format was requested.
func (e *env) newScreen() *screen {
	f, ok := e.Out.(*os.File)
	if !ok || e.output != "" && e.output != "table" || !term.IsTerminal(int(f.Fd())) {
		return nil
	}
	return &screen{out: f}
}

// draw replaces the last frame. It truncates the frame to the window, because wrapped or scrolled
// lines could not be overwritten.
func (s *screen) draw(lines []string) error {
	s.measure()
	if len(lines) > s.height-1 {
		lines = append(lines[:s.height-2:s.height-2], "…")
	}
	var b strings.Builder
	if s.drawn > 0 {
		fmt.Fprintf(&b, "\x1b[%dA\r", s.drawn)
	}
	b.WriteString("\x1b[J")
	for _, line := range lines {
		b.WriteString(truncate(s.width, strings.ReplaceAll(textfmt.Escape(line, colorMark), colorMark, "\x1b")))
		b.WriteString("\x1b[0m\r\n")
	}
	s.drawn = len(lines)
	_, err := io.WriteString(s.out, b.String())
	return err
}

// measure reads the current window size.
func (s *screen) measure() {
	s.width, s.height = 80, 24
	if f, ok := s.out.(*os.File); ok {
		if w, h, err := term.GetSize(int(f.Fd())); err == nil && w > 0 && h > 2 {
			s.width, s.height = w, h
		}
	}
}

// colorMark stands for ESC in a frame until draw has escaped the user text around it.
// PostgreSQL text cannot contain it.
const colorMark = "\x00"

// tint colours text. The zero value disables colour.
type tint bool

// newTint obeys NO_COLOR (no-color.org).
func newTint() tint { return tint(os.Getenv("NO_COLOR") == "" && os.Getenv("TERM") != "dumb") }

func (t tint) paint(code, s string) string {
	if !t || s == "" {
		return s
	}
	return colorMark + "[" + code + "m" + s + colorMark + "[0m"
}

func (t tint) bold(s string) string { return t.paint("1", s) }
func (t tint) calm(s string) string { return t.paint("2", s) }
func (t tint) good(s string) string { return t.paint("32", s) }
func (t tint) warn(s string) string { return t.paint("33", s) }
func (t tint) bad(s string) string  { return t.paint("31", s) }

// status colours the state of a run or an operation.
func (t tint) status(s string) string {
	switch s {
	case "succeeded":
		return t.good(s)
	case "failed", "failed_final":
		return t.bad(s)
	case "unknown", "retrying":
		return t.warn(s)
	case "cancelled":
		return t.calm(s)
	}
	return s
}
