package taskspec

import (
	"errors"
	"fmt"
	"io"
	"maps"

	"github.com/leasehold/leasehold/internal/text/document"
	"github.com/leasehold/leasehold/pkg/protocol"
	"github.com/leasehold/leasehold/pkg/store"
)

// Read streams a task file and calls add with each prepared task. After the first mistake, it only collects further
// mistakes, and returns them as joined *document.Error values. If add fails, Read stops and returns that error
// unchanged.
func Read(name string, r io.Reader, p Preparer, add func(store.NewTask) error) error {
	var errs []error
	for value, err := range document.Values(name, r) {
		if err != nil {
			return errors.Join(append(errs, err)...)
		}
		t, err := p.read(value.JSON)
		for _, problem := range Problems(err) {
			if len(errs) == maxProblems {
				return errors.Join(append(errs, fmt.Errorf("stopped after %d mistakes", maxProblems))...)
			}
			errs = append(errs, &document.Error{File: name, Line: value.Line(problem.Field), Field: problem.Field, Cause: problem.Cause})
		}
		if len(errs) > 0 {
			continue
		}
		if err := add(t); err != nil {
			return err
		}
	}
	return errors.Join(errs...)
}

func (p Preparer) read(raw []byte) (store.NewTask, error) {
	t, err := Parse(raw)
	if t.Labels == nil {
		t.Labels = maps.Clone(p.Labels)
	} else {
		maps.Copy(t.Labels, p.Labels)
	}
	if err == nil {
		err = t.Validate()
	}
	if err == nil && t.Input != nil {
		// Indentation and escapes must not count against a server's request limit.
		t.Input, err = protocol.Canonical(t.Input)
	}
	if err == nil {
		err = p.Prepare(&t)
	}
	return t, err
}
