package taskspec

import (
	"encoding/json"
	"encoding/json/jsontext"
	"errors"
	"fmt"
	"io"
	"time"

	jsonv2 "encoding/json/v2"

	"github.com/leasehold/leasehold/internal/text/document"
	"github.com/leasehold/leasehold/pkg/protocol"
	"github.com/leasehold/leasehold/pkg/store"
)

// ParseTemplate reads a schedule's task from JSON into s. Unlike [Parse], it ignores task_id
// and reads deadline and available_at as durations.
func ParseTemplate(raw []byte, s *store.NewSchedule) error {
	return parseFields(raw, []string{"workflow"}, func(name string, value jsontext.Value) (err error) {
		switch name {
		case "task_id":
		case "deadline":
			s.Deadline, err = duration(value)
		case "available_at":
			s.Delay, err = duration(value)
		default:
			err = setField(&s.Task, name, value)
		}
		return err
	})
}

// ReadTemplate reads a task file that holds exactly one task into s.
func ReadTemplate(name string, r io.Reader, s *store.NewSchedule) error {
	var errs []error
	found := false
	for value, err := range document.Values(name, r) {
		if err != nil {
			return err
		}
		if found {
			return &document.Error{File: name, Line: value.Line(""), Cause: "a schedule takes exactly one task"}
		}
		found = true
		if err = ParseTemplate(value.JSON, s); err == nil {
			err = Preparer{}.Prepare(&s.Task) // reports a plan's mistakes with their lines
		}
		for _, p := range Problems(err) {
			errs = append(errs, &document.Error{File: name, Line: value.Line(p.Field), Field: p.Field, Cause: p.Cause})
		}
	}
	if !found {
		return &document.Error{File: name, Line: 1, Cause: "a schedule takes exactly one task"}
	}
	return errors.Join(errs...)
}

// FormatTemplate returns a schedule's task as JSON that [ParseTemplate] reads.
func FormatTemplate(v store.ScheduleView) (json.RawMessage, error) {
	after := func(ms int64) string {
		if ms == 0 {
			return ""
		}
		return (time.Duration(ms) * time.Millisecond).String()
	}
	return jsonv2.Marshal(struct {
		Workflow         string          `json:"workflow"`
		Tenant           string          `json:"tenant_id"`
		Queue            string          `json:"queue"`
		Priority         int             `json:"priority,omitzero"`
		MaxAttempts      int             `json:"max_attempts"`
		Deadline         string          `json:"deadline,omitzero"`
		AvailableAt      string          `json:"available_at,omitzero"`
		ConcurrencyKey   string          `json:"concurrency_key,omitzero"`
		ConcurrencyLimit int             `json:"concurrency_limit,omitzero"`
		Labels           protocol.Labels `json:"labels,omitempty"`
		Input            jsontext.Value  `json:"input"`
	}{
		v.Workflow, v.Tenant, v.Queue, v.Priority, v.MaxAttempts, after(v.DeadlineMS), after(v.DelayMS),
		v.ConcurrencyKey, v.ConcurrencyLimit, v.Labels, jsontext.Value(v.Input),
	}, jsonv2.Deterministic(true))
}

func duration(value jsontext.Value) (time.Duration, error) {
	if value.Kind() == jsontext.KindNull {
		return 0, nil
	}
	s, _ := text(value) // an error leaves nothing to parse
	d, err := protocol.ParseDuration(s)
	if err != nil || d < 0 {
		return 0, fmt.Errorf("in a schedule, must be a duration such as 10m, not %.40s", value)
	}
	return d, nil
}
