package document

import (
	"bufio"
	"bytes"
	"errors"
	"slices"
	"unicode/utf8"
)

const (
	// splitBytes is the size at which a top-level list is split.
	splitBytes = 256 << 10
	// maxSeparators limits the parser's memory, which is about 200 bytes for each node. Nodes cannot be counted before
	// they are built, so readLine counts line breaks and punctuation such as "," and ":" instead.
	maxSeparators = 1_000_000
)

// yamlSource feeds the YAML parser, which builds each document whole in memory. It limits the size of a document, and
// splits a long top-level list into several documents by inserting "---" lines. The parser keeps anchors across
// documents.
type yamlSource struct {
	in  *bufio.Reader
	out bytes.Buffer
	err error

	lines    int   // read so far
	inserted []int // the inserted lines, as the parser numbers them

	// The current document:
	first            int // its first line with content; 0 before that
	listIndent       int // -1 unless it is a list
	size, separators int
}

func (s *yamlSource) Read(p []byte) (int, error) {
	for s.out.Len() == 0 {
		if s.err != nil {
			return 0, s.err
		}
		s.err = s.readLine()
	}
	return s.out.Read(p)
}

func (s *yamlSource) readLine() error {
	var line []byte
	err := bufio.ErrBufferFull
	for errors.Is(err, bufio.ErrBufferFull) && len(line) <= MaxBytes {
		var part []byte
		part, err = s.in.ReadSlice('\n')
		line = append(line, part...)
	}
	s.lines++
	s.track(line)
	s.size += len(line)
	for _, separator := range []string{"\n", ",", ":", "[", "{", "- ", "? "} {
		s.separators += bytes.Count(line, []byte(separator))
	}
	switch {
	case s.size > MaxBytes:
		return tooLarge(s.first)
	case s.separators > maxSeparators:
		return errorAt(s.first, "the YAML value exceeds the limit of %d line breaks and separators: use JSON", maxSeparators)
	case !utf8.Valid(line):
		return errorAt(s.lines, "invalid UTF-8: save the file as UTF-8")
	case bytes.ContainsFunc(line, func(c rune) bool { return c < ' ' && c != '\t' && c != '\r' && c != '\n' }):
		return errorAt(s.lines, "control characters are not allowed: remove them, or save the file as UTF-8")
	}
	s.out.Write(line)
	return err
}

// track notes where documents and list items start.
func (s *yamlSource) track(line []byte) {
	if startsWithMarker(line, "---") {
		s.first, s.size, s.separators = 0, 0, 0
		line = line[len("---"):]
	}
	text := bytes.TrimLeft(line, " \t\r\n")
	if len(text) == 0 || text[0] == '#' {
		return
	}
	indent := -1
	if startsWithMarker(text, "-") {
		indent = len(line) - len(text)
	}
	switch {
	case s.first == 0:
		s.first, s.listIndent = s.lines, indent
	case indent >= 0 && indent == s.listIndent && s.size > splitBytes:
		s.inserted = append(s.inserted, s.lines+len(s.inserted))
		s.out.WriteString("---\n")
		s.first, s.size, s.separators = s.lines, 0, 0
	}
}

// fileLine converts a line number of the parser to one of the file.
func (s *yamlSource) fileLine(line int) int {
	before, _ := slices.BinarySearch(s.inserted, line)
	return line - before
}

func startsWithMarker(line []byte, marker string) bool {
	rest, ok := bytes.CutPrefix(line, []byte(marker))
	return ok && (len(rest) == 0 || rest[0] <= ' ')
}
