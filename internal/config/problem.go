package config

import (
	"errors"
	"fmt"
	"sort"
	"strings"

	"github.com/leasehold/leasehold/internal/text/document"
)

// Problem is one error in the configuration.
type Problem struct {
	// Key is the key's path in the file, such as worker.lease_ttl.
	Key string
	// Place is the value's source: file and line, environment variable or flag. It is empty for a
	// missing value.
	Place string
	// Message describes the error and the valid values.
	Message string
}

func (p Problem) String() string {
	var b strings.Builder
	b.WriteString(p.Key)
	if p.Place != "" && p.Place != p.Key {
		if p.Key != "" {
			b.WriteString(" ")
		}
		b.WriteString("(" + p.Place + ")")
	}
	if b.Len() > 0 {
		b.WriteString(": ")
	}
	b.WriteString(p.Message)
	return b.String()
}

// Error holds all problems. Its text has one line for each.
type Error struct {
	Problems []Problem
}

func (e *Error) Error() string {
	lines := make([]string, len(e.Problems))
	for i, p := range e.Problems {
		lines[i] = p.String()
	}
	return "invalid configuration:\n  " + strings.Join(lines, "\n  ")
}

// problems collects errors while a configuration is read.
type problems struct {
	list []Problem
}

func (p *problems) add(key, place, message string) {
	p.list = append(p.list, Problem{Key: key, Place: place, Message: message})
}

// addSetting adds err under the tool's key if it comes from decodeSettings, and reports whether it does.
func (p *problems) addSetting(tool, file string, err error) bool {
	e, ok := errors.AsType[*document.Error](err)
	if ok {
		p.add(join(tool, e.Field), fmt.Sprintf("%s:%d", file, e.Line), e.Cause)
	}
	return ok
}

// about reports whether any of keys already has a problem. Relations that involve such a key are
// not checked.
func (p *problems) about(keys ...string) bool {
	for _, have := range p.list {
		for _, k := range keys {
			if have.Key == k {
				return true
			}
		}
	}
	return false
}

func (p *problems) err() error {
	if len(p.list) == 0 {
		return nil
	}
	sort.SliceStable(p.list, func(i, j int) bool { return p.list[i].Key < p.list[j].Key })
	return &Error{Problems: p.list}
}
