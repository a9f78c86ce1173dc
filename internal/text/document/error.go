package document

import (
	"fmt"
	"strconv"
	"strings"
)

// Error is a mistake in a file.
type Error struct {
	File  string
	Line  int    // 0 if unknown
	Field string // a path such as "steps[2].tool"; may be empty
	Cause string
}

// Place returns "file:line".
func (e *Error) Place() string {
	if e.Line == 0 {
		return e.File
	}
	return fmt.Sprintf("%s:%d", e.File, e.Line)
}

func (e *Error) Error() string {
	if e.Field == "" {
		return e.Place() + ": " + e.Cause
	}
	// Field names come from the file: they can be long or hold control characters.
	field := fmt.Sprintf("%.200q", e.Field)
	return e.Place() + ": " + field[1:len(field)-1] + ": " + e.Cause
}

// under prepends a key or a list index to the error's field.
func (e *Error) under(step string) *Error {
	if _, err := strconv.Atoi(step); err == nil {
		step = "[" + step + "]"
	}
	if e.Field != "" && !strings.HasPrefix(e.Field, "[") {
		step += "."
	}
	e.Field = step + e.Field
	return e
}

func errorAt(line int, format string, args ...any) *Error {
	return &Error{Line: line, Cause: fmt.Sprintf(format, args...)}
}

func tooLarge(line int) *Error {
	return errorAt(line, "the value exceeds the limit of %d MiB", MaxBytes>>20)
}
