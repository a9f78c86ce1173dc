// Package taskspec parses and validates task definitions for the CLI and the
// HTTP API, so that a definition means the same in both. It creates nothing.
package taskspec

import (
	"bytes"
	"encoding/json"
	"encoding/json/jsontext"
	"errors"
	"fmt"
	"math"
	"strconv"
	"strings"
	"time"

	"github.com/leasehold/leasehold/pkg/protocol"
	"github.com/leasehold/leasehold/pkg/store"
)

// maxProblems limits how many mistakes are reported at once.
const maxProblems = 20

// Parse reads one task from JSON and checks the names, types and ranges of its fields. Names are case-insensitive, and
// null stands for the default. Pass the returned error to [Problems] to list the mistakes.
func Parse(raw []byte) (store.NewTask, error) {
	var t store.NewTask
	err := parseFields(raw, []string{"task_id", "workflow"}, func(name string, value jsontext.Value) error {
		return setField(&t, name, value)
	})
	return t, err
}

// parseFields calls set with the normalized name and the value of each field of a task.
func parseFields(raw []byte, required []string, set func(string, jsontext.Value) error) error {
	// The input is checked later, by NewTask.Validate, so that in a batch it fails only its own task.
	dec := jsontext.NewDecoder(bytes.NewBuffer(raw), jsontext.AllowDuplicateNames(true), jsontext.AllowInvalidUTF8(true))
	if token, err := dec.ReadToken(); err != nil || token.Kind() != jsontext.KindBeginObject {
		return &protocol.FieldError{Err: errors.New("a task must be an object with " + strings.Join(required, " and "))}
	}
	var errs []error
	seen := map[string]bool{}
	for dec.PeekKind() != jsontext.KindEndObject {
		token, err := dec.ReadToken()
		if err != nil {
			return &protocol.FieldError{Err: err}
		}
		written := token.String()
		value, err := dec.ReadValue()
		if err != nil {
			return &protocol.FieldError{Field: written, Err: err}
		}
		name := strings.ToLower(written)
		if name == "tenant" {
			name = "tenant_id"
		}
		err = set(name, value)
		if seen[name] {
			err = fmt.Errorf("%.40q is defined twice", name)
		}
		seen[name] = true
		if err == nil {
			continue
		}
		errs = append(errs, &protocol.FieldError{Field: written, Err: err})
		if len(errs) == maxProblems {
			return errors.Join(errs...)
		}
	}
	for _, name := range required {
		if !seen[name] {
			errs = append(errs, &protocol.FieldError{Field: name, Err: errRequired})
		}
	}
	return errors.Join(errs...)
}

var errRequired = errors.New("must be given")

func setField(t *store.NewTask, name string, value jsontext.Value) (err error) {
	switch name {
	case "task_id":
		var id string
		id, err = requiredText(value)
		t.TaskID = protocol.TaskID(id)
	case "workflow":
		t.Workflow, err = requiredText(value)
	case "tenant_id":
		t.Tenant, err = text(value)
	case "queue":
		t.Queue, err = text(value)
	case "traceparent":
		t.TraceParent, err = text(value)
	case "input":
		t.Input = json.RawMessage(value.Clone())
	case "priority":
		t.Priority, err = integer(value, math.MinInt32, math.MaxInt32)
	case "max_attempts":
		t.MaxAttempts, err = integer(value, 0, store.MaxTaskAttempts)
	case "concurrency_key":
		t.ConcurrencyKey, err = text(value)
	case "concurrency_limit":
		t.ConcurrencyLimit, err = integer(value, 1, store.MaxConcurrencyLimit)
	case "deadline":
		t.Deadline, err = timestamp(value)
	case "available_at":
		t.AvailableAt, err = timestamp(value)
	case "labels":
		t.Labels, err = labels(value)
	case "run_id":
		err = errors.New("is assigned by Leasehold and cannot be set")
	default:
		err = errors.New("unknown field; a task has task_id, workflow, input, tenant_id, queue, priority, max_attempts, deadline, available_at, " +
			"concurrency_key, concurrency_limit, labels and traceparent")
	}
	return err
}

func text(value jsontext.Value) (string, error) {
	if value.Kind() == jsontext.KindNull {
		return "", nil
	}
	if value.Kind() != jsontext.KindString {
		return "", errors.New("must be text: put it in quotes")
	}
	plain, err := jsontext.AppendUnquote(nil, value)
	if err != nil {
		return "", errors.New("is not valid Unicode")
	}
	return string(plain), nil
}

func requiredText(value jsontext.Value) (string, error) {
	s, err := text(value)
	if err == nil && s == "" {
		return "", errRequired
	}
	return s, err
}

func labels(value jsontext.Value) (protocol.Labels, error) {
	const maxBytes = 64 << 10 // more than the largest valid set, even if all of it is escaped
	if len(value) > maxBytes {
		return nil, fmt.Errorf("has %d bytes; the limit is %d", len(value), maxBytes)
	}
	var l protocol.Labels
	if json.Unmarshal(value, &l) != nil {
		return nil, errors.New(`must map keys to text, as in {"team": "billing"}: put numbers and booleans in quotes`)
	}
	if !value.IsValid() {
		return nil, errors.New("has a duplicate key or invalid Unicode")
	}
	return l, l.Validate()
}

func integer(value jsontext.Value, low, high int) (int, error) {
	if value.Kind() == jsontext.KindNull {
		return 0, nil
	}
	canonical, _ := protocol.Canonical(value) // 5.0 is 5; an error leaves nothing to parse
	n, err := strconv.Atoi(string(canonical))
	if err != nil || n < low || n > high {
		return 0, fmt.Errorf("must be a whole number between %d and %d, not %.40s", low, high, value)
	}
	return n, nil
}

func timestamp(value jsontext.Value) (time.Time, error) {
	if value.Kind() == jsontext.KindNull {
		return time.Time{}, nil
	}
	s, _ := text(value) // an error leaves nothing to parse
	s = strings.Replace(strings.ToUpper(s), " ", "T", 1)
	// The other offsets are those that strftime and PostgreSQL print.
	for _, zone := range []string{"Z07:00", "Z0700", "Z07"} {
		if t, err := time.Parse("2006-01-02T15:04:05"+zone, s); err == nil {
			return t, nil
		}
	}
	return time.Time{}, fmt.Errorf("must be a date with time and zone, such as 2030-01-31T17:00:00Z, not %.40s", value)
}
