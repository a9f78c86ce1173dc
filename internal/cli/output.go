package cli

import (
	"encoding/json"
	"fmt"
	"io"
	"os"
	"strings"
	"time"

	"golang.org/x/term"

	"github.com/leasehold/leasehold/internal/text/textfmt"
)

// print writes rows as a table or TSV, or list as JSON.
func (e *env) print(list any, header []string, rows [][]string) error {
	if e.output == "json" {
		return e.printJSON(list)
	}
	if !e.table() {
		var out strings.Builder
		for _, row := range mapCells(rows, tsvCell) {
			out.WriteString(strings.Join(row, "\t") + "\n")
		}
		_, err := io.WriteString(e.Out, out.String())
		return err
	}
	if len(header) > 0 {
		rows = append([][]string{header}, rows...)
	}
	_, width := terminal(e.Out)
	_, err := io.WriteString(e.Out, formatTable(mapCells(rows, func(cell string) string { return textfmt.Escape(cell, "") }), width))
	return err
}

func mapCells(rows [][]string, convert func(string) string) [][]string {
	out := make([][]string, len(rows))
	for i, row := range rows {
		for _, cell := range row {
			out[i] = append(out[i], convert(cell))
		}
	}
	return out
}

// printJSON writes v and preserves the numbers in its raw JSON.
func (e *env) printJSON(v any) error {
	var b strings.Builder
	enc := json.NewEncoder(&b)
	enc.SetEscapeHTML(false)
	enc.SetIndent("", "  ")
	if err := enc.Encode(v); err != nil {
		return err
	}
	_, err := io.WriteString(e.Out, textfmt.Escape(b.String(), "\n"))
	return err
}

// table reports whether lists are printed as tables rather than as TSV.
func (e *env) table() bool {
	tty, _ := terminal(e.Out)
	return e.output == "table" || e.output == "" && tty
}

// label returns the description of a stored value for a table, and otherwise the value itself. Scripts match such
// values, for example a status or a class, against those of JSON and of filters.
func (e *env) label(description, stored string) string {
	if e.table() {
		return description
	}
	return stored
}

// printLine writes text as exactly one line.
func (e *env) printLine(text string) { _, _ = fmt.Fprintln(e.Out, textfmt.Escape(text, "")) }

// say writes a message to standard error.
func (e *env) say(format string, args ...any) {
	_, _ = fmt.Fprintln(e.Err, textfmt.Escape(fmt.Sprintf(format, args...), "\n\t"))
}

func terminal(w io.Writer) (bool, int) {
	f, ok := w.(*os.File)
	if !ok || !term.IsTerminal(int(f.Fd())) {
		return false, 200
	}
	width, _, err := term.GetSize(int(f.Fd()))
	if err != nil || width <= 0 {
		width = 120
	}
	return true, width
}

// pair is one name and value in the description of an object.
type pair struct{ name, value string }

// printPairs writes pairs as text, or v as JSON.
func (e *env) printPairs(v any, pairs []pair) error {
	if e.output == "json" {
		return e.printJSON(v)
	}
	for _, p := range pairs {
		if p.value == "" {
			continue
		}
		if _, err := fmt.Fprintf(e.Out, "%-14s %s\n", p.name, strings.ReplaceAll(textfmt.Escape(p.value, "\n"), "\n", "\n               ")); err != nil {
			return err
		}
	}
	return nil
}

func stamp(t time.Time) string { return textfmt.Timestamp(t) }

func stampOf(t *time.Time) string {
	if t == nil {
		return ""
	}
	return stamp(*t)
}

func age(t *time.Time) string {
	if t == nil {
		return ""
	}
	return time.Since(*t).Truncate(time.Second).String()
}
