package store

import (
	"cmp"
	"context"
	"encoding/json"
	"encoding/json/jsontext"
	"errors"
	"fmt"
	"math"
	"slices"
	"strings"
	"time"
	"unicode"
	"unicode/utf8"

	"github.com/google/uuid"
	"github.com/jackc/pgx/v5"

	"github.com/leasehold/leasehold/internal/db/dbconn"
	"github.com/leasehold/leasehold/pkg/protocol"
)

// CreateTasks creates tasks and their first runs in one transaction. It is idempotent by task id. If the id exists with
// the same definition, the item returns the existing task. If it exists with another definition, only that item fails,
// with ErrTaskConflict. by.Name goes to the audit log. Small concurrent calls of one actor may share a transaction.
func (s *Store) CreateTasks(ctx context.Context, by Actor, tasks []NewTask) ([]CreatedTask, error) {
	if err := dbconn.Refusal(ctx); err != nil {
		return nil, err
	}
	out := make([]CreatedTask, len(tasks))
	valid := make([]taskRow, 0, len(tasks))
	for i, t := range tasks {
		out[i].TaskID = t.TaskID
		input, digest, err := t.normalise()
		if err != nil {
			out[i].Err = fmt.Errorf("create task %q: %w", t.TaskID, err)
			continue
		}
		valid = append(valid, taskRow{NewTask: t, index: i, input: jsonText(input), labels: labelsJSON(t.Labels), digest: digest})
		tasks[i] = t
	}
	if len(valid) == 0 {
		return out, nil
	}
	rows, err := s.createBatched(ctx, by.Name, valid)
	if err != nil {
		return nil, err
	}
	for i, r := range rows {
		o := &out[valid[i].index]
		o.RunID, o.Existed = protocol.RunID(r.run), r.outcome == "exists"
		if r.outcome == "conflict" {
			o.RunID, o.Err = protocol.RunID{}, fmt.Errorf("create task %q: %w", o.TaskID, protocol.ErrTaskConflict)
		}
	}
	return out, nil
}

// taskRow is a valid task with its encoded values. Read the copies in input and labels, never NewTask.Input or
// NewTask.Labels. A batch may still use the row after CreateTasks has returned, and by then the caller may have changed
// the originals.
type taskRow struct {
	NewTask

	index         int // in the caller's list
	input, labels *string
	digest        string
}

func (t *taskRow) size() int {
	return len(t.TaskID) + len(t.Workflow) + len(t.Queue) + len(deref(t.input)) + len(deref(t.labels))
}

type createdRow struct {
	outcome string
	run     uuid.UUID
}

const createTasksSQL = `SELECT outcome, run_id
  FROM leasehold.create_tasks($1, $2, $3, $4, $5, $6, $7, $8, $9, $10, $11, $12, $13, $14, $15, $16) ORDER BY item`

// insertTasks returns one row for each task, in order. A lockTimeout of 0 sets none.
func (s *Store) insertTasks(ctx context.Context, actor string, tasks []taskRow, lockTimeout time.Duration) ([]createdRow, error) {
	var keys []*string
	var limits []int32
	if slices.ContainsFunc(tasks, func(t taskRow) bool { return t.ConcurrencyKey != "" }) {
		keys = taskColumn(tasks, func(t *taskRow) *string { return nullText(t.ConcurrencyKey) })
		limits = taskColumn(tasks, func(t *taskRow) int32 { return int32(t.ConcurrencyLimit) })
	}
	args := []any{
		taskColumn(tasks, func(t *taskRow) string { return string(t.TaskID) }),
		taskColumn(tasks, func(t *taskRow) string { return t.Tenant }),
		taskColumn(tasks, func(t *taskRow) string { return t.Workflow }),
		taskColumn(tasks, func(t *taskRow) string { return t.Queue }),
		taskColumn(tasks, func(t *taskRow) *string { return t.input }),
		taskColumn(tasks, func(t *taskRow) string { return t.digest }),
		taskColumn(tasks, func(t *taskRow) int32 { return int32(t.Priority) }),
		taskColumn(tasks, func(t *taskRow) int32 { return int32(t.MaxAttempts) }),
		taskColumn(tasks, func(t *taskRow) *time.Time { return nullTime(t.Deadline) }),
		taskColumn(tasks, func(t *taskRow) *time.Time { return nullTime(t.AvailableAt) }),
		taskColumn(tasks, func(t *taskRow) *string { return nullText(t.TraceParent) }),
		actor,
		taskColumn(tasks, func(t *taskRow) *string { return t.labels }),
		lockTimeout.Milliseconds(), keys, limits,
	}
	scan := func(row pgx.CollectableRow) (r createdRow, err error) {
		err = row.Scan(&r.outcome, (*[16]byte)(&r.run))
		return r, err
	}
	rows, err := query(ctx, s, retried("create tasks", createTasksSQL, args...), scan)
	if err == nil {
		s.notifier.send(ChannelRuns)
	}
	return rows, err
}

func taskColumn[T any](tasks []taskRow, field func(*taskRow) T) []T {
	values := make([]T, len(tasks))
	for i := range tasks {
		values[i] = field(&tasks[i])
	}
	return values
}

// MaxTaskAttempts is the largest NewTask.MaxAttempts.
const MaxTaskAttempts = 1_000_000

// MaxConcurrencyLimit is the largest NewTask.ConcurrencyLimit.
const MaxConcurrencyLimit = 10_000

const maxConcurrencyKey = 200

// maxName limits workflow and queue names, which share one index entry.
const maxName = 1000

// Validate reports why CreateTasks would refuse t as invalid. The error joins one
// *protocol.FieldError for each invalid field.
func (t *NewTask) Validate() error {
	withDefaults := *t
	_, err := withDefaults.check()
	return err
}

// check fills in the defaults and returns the canonical input.
func (t *NewTask) check() ([]byte, error) {
	t.Tenant = cmp.Or(t.Tenant, "default")
	t.Queue = cmp.Or(t.Queue, "default")
	t.MaxAttempts = cmp.Or(t.MaxAttempts, 10)
	if t.ConcurrencyKey != "" && t.ConcurrencyLimit == 0 {
		t.ConcurrencyLimit = 1
	}
	if len(t.Input) == 0 {
		t.Input = json.RawMessage("null")
	}
	var errs []error
	field := func(name string, err error) {
		if err != nil {
			errs = append(errs, &protocol.FieldError{Field: name, Err: err})
		}
	}
	field("task_id", cmp.Or(protocol.ValidateTaskID(t.TaskID), checkPathSegment(string(t.TaskID))))
	if strings.HasPrefix(string(t.TaskID), "compensate/") {
		field("task_id", errors.New(`the prefix "compensate/" is reserved for compensations`))
	}
	field("tenant_id", protocol.ValidateTenant(t.Tenant))
	field("workflow", checkName(t.Workflow, maxName))
	field("queue", cmp.Or(checkName(t.Queue, maxName), checkPathSegment(t.Queue)))
	field("priority", checkRange(t.Priority, math.MinInt32, math.MaxInt32))
	field("max_attempts", checkRange(t.MaxAttempts, 1, MaxTaskAttempts))
	if t.TraceParent != "" {
		field("traceparent", protocol.ValidateTraceParent(t.TraceParent))
	}
	if t.ConcurrencyKey != "" {
		field("concurrency_key", checkName(t.ConcurrencyKey, maxConcurrencyKey))
		field("concurrency_limit", checkRange(t.ConcurrencyLimit, 1, MaxConcurrencyLimit))
	} else if t.ConcurrencyLimit != 0 {
		field("concurrency_limit", errors.New("needs a concurrency_key"))
	}
	field("labels", t.Labels.Validate())
	input, err := canonicalInput(t.Input)
	field("input", err)
	return input, errors.Join(errs...)
}

func canonicalInput(raw []byte) ([]byte, error) {
	if err := protocol.CheckValueCount(raw); err != nil {
		return nil, err
	}
	if len(raw) > protocol.MaxInputBytes {
		// Refuse before sorting the members, which takes many times the input's size.
		compact, err := jsontext.AppendFormat(make([]byte, 0, len(raw)), raw, jsontext.AllowDuplicateNames(true))
		if err == nil && len(compact) > protocol.MaxInputBytes {
			return nil, protocol.CheckSize(len(compact), protocol.MaxInputBytes)
		}
	}
	input, err := protocol.Canonical(raw)
	if err != nil {
		return nil, err
	}
	return input, protocol.CheckSize(len(input), protocol.MaxInputBytes)
}

// checkPathSegment refuses the names that the API and the console could not address.
func checkPathSegment(name string) error {
	if name == "." || name == ".." || name == "/" {
		return fmt.Errorf("cannot be %q, which has another meaning in a URL", name)
	}
	return nil
}

func checkName(name string, limit int) error {
	switch {
	case name == "":
		return errors.New("must be given")
	case len(name) > limit:
		return fmt.Errorf("has %d bytes; the limit is %d", len(name), limit)
	case !utf8.ValidString(name), strings.ContainsFunc(name, func(c rune) bool { return !unicode.IsPrint(c) }):
		return fmt.Errorf("%q has an unprintable character", name)
	}
	return nil
}

func checkRange(n, low, high int) error {
	if n < low || n > high {
		return fmt.Errorf("must be between %d and %d, not %d", low, high, n)
	}
	return nil
}

// normalise fills in the defaults and returns the canonical input and the
// digest of the definition.
func (t *NewTask) normalise() (input []byte, digest string, err error) {
	if input, err = t.check(); err != nil {
		return nil, "", err
	}
	// These fields define the task. AvailableAt and the actor are excluded, so that a repeated request still matches if
	// it has a later start time or comes from another actor.
	definition, err := json.Marshal(struct {
		Tenant, Workflow, Queue string
		Priority, MaxAttempts   int
		Deadline                time.Time
		Input                   json.RawMessage
		// Omitted when unset, so that stored digests stay valid.
		ConcurrencyKey   string `json:",omitempty"`
		ConcurrencyLimit int    `json:",omitempty"`
	}{
		t.Tenant, t.Workflow, t.Queue, t.Priority, t.MaxAttempts, t.Deadline.UTC().Truncate(time.Microsecond), input,
		t.ConcurrencyKey, t.ConcurrencyLimit,
	})
	if err != nil {
		return nil, "", fmt.Errorf("encode definition: %w", err)
	}
	// Digest ignores the parts of an encrypted field that vary, so a re-encrypted input has the
	// same digest.
	return input, protocol.Digest(definition), nil
}
