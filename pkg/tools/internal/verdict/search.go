package verdict

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"strconv"
	"strings"

	"github.com/leasehold/leasehold/pkg/tools"
)

// Search describes the response to a query.
type Search struct {
	// Found points to the effect, or to a list of candidates.
	Found string
	// More points to the field that announces another page. If it is empty, common
	// pagination fields are recognised.
	More string
	// MissingIsAbsent is for APIs that omit an empty list.
	MissingIsAbsent bool
}

// Find returns the value at s.Found. If there is none, it returns nil and a
// decision: absent or unknown.
func (s Search) Find(b Body) (json.RawMessage, Decision) {
	value, err := b.lookup(s.Found)
	switch {
	case err != nil:
		return nil, Unevaluated("query.found", err)
	case !Empty(value):
		return value, Decision{}
	case s.MissingIsAbsent:
	case value == nil && !s.inEmptyList(b), value != nil && value[0] == '{':
		return nil, Unknown(fmt.Sprintf("the response has no list or value at %q", s.Found))
	}
	return nil, s.Absent(b, 0, "nothing at "+s.Found)
}

// inEmptyList reports whether s.Found leads into a list that is present and empty.
func (s Search) inEmptyList(b Body) bool {
	for _, pointer := range ancestors(s.Found) {
		if value, _ := b.lookup(pointer); value != nil { // Find has read this path
			return value[0] == '[' && Empty(value)
		}
	}
	return false
}

// Absent decides about a response that lists n entries, none of them the effect.
func (s Search) Absent(b Body, n int, reason string) Decision {
	if err := s.CheckComplete(b, n); err != nil {
		return Unknown(reason + ", but " + err.Error())
	}
	return Decision{Kind: tools.Absent, Reason: reason}
}

// CheckComplete returns an error if an object around the n listed entries reports
// a failure or further entries.
func (s Search) CheckComplete(b Body, n int) error {
	if s.More != "" {
		value, err := b.lookup(s.More)
		if err != nil {
			return err
		}
		if set(value) {
			return errors.New("the list has another page")
		}
	}
	for _, pointer := range ancestors(s.Found) {
		value, err := b.lookup(pointer)
		if err == nil {
			err = s.checkEnvelope(value, n)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// checkEnvelope reads members one by one, so a duplicate key cannot hide one.
func (s Search) checkEnvelope(object json.RawMessage, n int) error {
	if len(object) == 0 || object[0] != '{' {
		return nil
	}
	dec := json.NewDecoder(bytes.NewReader(object))
	if _, err := dec.Token(); err != nil {
		return err
	}
	for dec.More() {
		token, err := dec.Token()
		if err != nil {
			return err
		}
		var value json.RawMessage
		if err := dec.Decode(&value); err != nil {
			return err
		}
		name, _ := token.(string)
		if err := s.checkMember(name, value, n); err != nil {
			return err
		}
	}
	return nil
}

func (s Search) checkMember(name string, value json.RawMessage, n int) error {
	var failed, more bool
	switch strings.ToLower(strings.ReplaceAll(name, "_", "")) {
	case "ok", "success":
		failed = string(value) == "false"
	case "error", "errors", "incompleteresults", "timedout", "unreachable":
		failed = set(value)
	case "hasmore", "hasnext", "hasnextpage", "more", "istruncated", "truncated", "continue", "cursor", "next", "nextcursor",
		"nextlink", "@odata.nextlink", "nextmarker", "nextpage", "nextpagetoken", "nexttoken", "lastevaluatedkey":
		more = set(value)
	case "total", "totalcount", "totalsize":
		text, _ := scalar(value)
		total, err := strconv.Atoi(text)
		more = err == nil && total > n
	case "links", "meta", "metadata", "pageinfo", "pagination", "paging", "responsemetadata":
		return s.checkEnvelope(value, n)
	}
	switch {
	case failed:
		return fmt.Errorf("field %q reports a failure", name)
	case more && s.More == "":
		return fmt.Errorf("field %q reports more entries", name)
	}
	return nil
}

// ancestors returns the pointers that enclose pointer, innermost first.
func ancestors(pointer string) []string {
	var list []string
	for i := len(pointer) - 1; i >= 0; i-- {
		if pointer[i] == '/' {
			list = append(list, pointer[:i])
		}
	}
	return list
}

// Empty reports whether a value from Lookup is missing, null, false, "", [] or {}.
func Empty(value json.RawMessage) bool {
	switch string(value) {
	case "", "null", "false", `""`:
		return true
	}
	return (value[0] == '[' || value[0] == '{') && len(bytes.TrimSpace(value[1:])) == 1
}

func set(value json.RawMessage) bool { return !Empty(value) && string(value) != "0" }
