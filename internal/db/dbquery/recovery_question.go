package dbquery

import (
	"context"
	"encoding/json"

	"github.com/jackc/pgx/v5"

	"github.com/leasehold/leasehold/internal/db/dbcall"
	"github.com/leasehold/leasehold/pkg/protocol"
)

// The kinds of a Subject.
const (
	SubjectCall   = "call"
	SubjectTask   = "task"
	SubjectTool   = "tool"
	SubjectInputs = "inputs"
)

// Subject is something that a recovery asks an operator about (recovery/question.sql).
type Subject struct {
	Kind string `json:"kind"`
	// ID is that of the operation or task, or the tool's name.
	ID string `json:"id"`
	// Version identifies the subject's state when it was read. An answer is refused if that state has changed.
	Version string `json:"-"`
	// Task is the root of its family.
	Task     protocol.TaskID `json:"task_id,omitempty"`
	Workflow string          `json:"-"`
	Tool     string          `json:"-"`
	Finding  string          `json:"-"`
	// Answers are the choices that the operator has. It is empty if the question cannot be answered yet.
	Answers  []string `json:"answers"`
	RemoteID string   `json:"remote_id,omitempty"`
	// HasResult is set if a list or a lookup supplies the call's result.
	HasResult bool `json:"has_result,omitempty"`
	// TimingUncertain is set if a timeout or a race may have led the family along another path than in the lost period.
	TimingUncertain bool `json:"timing_uncertain,omitempty"`

	// Misfit is set for an answer if the call's request does not fit the input type of its Go tool.
	Misfit bool `json:"-" db:"-"`

	// The other fields are about a call. Only control.Service.DescribeCalls sets them.
	Request json.RawMessage `json:"request,omitempty" db:"-"`
	// Found is the result that a list or a lookup has stored.
	Found json.RawMessage `json:"found,omitempty" db:"-"`
	// Reads says what reads which fields of a result that the operator gives.
	Reads string `json:"reads,omitempty" db:"-"`
	// NeedsResult is set if the answer "happened" needs a result. NeedsOwnResult is set if no other call may get the same one.
	NeedsResult    bool `json:"needs_result,omitempty" db:"-"`
	NeedsOwnResult bool `json:"needs_own_result,omitempty" db:"-"`
}

// Operation returns "" unless s is a call.
func (s Subject) Operation() protocol.OperationID {
	if s.Kind != SubjectCall {
		return ""
	}
	return protocol.OperationID(s.ID)
}

const recoverySubjectsSQL = `SELECT * FROM leasehold.recovery_questions(nullif($1::integer, 0))`

// RecoverySubjects returns up to limit calls, and as many tasks. Zero means all.
func (d Recovery) RecoverySubjects(ctx context.Context, limit int) ([]Subject, error) {
	return queryRecovery(ctx, d, dbcall.Retried("list the recovery's questions", recoverySubjectsSQL, limit), pgx.RowToStructByPos[Subject])
}

const foundResultsSQL = `SELECT operation_id, result FROM leasehold.found_results($1::text[])`

// FoundResults returns the results that lists and lookups have stored for held calls. They are not masked.
func (d Recovery) FoundResults(ctx context.Context, ids []protocol.OperationID) (map[protocol.OperationID]json.RawMessage, error) {
	names := mapSlice(ids, func(id protocol.OperationID) string { return string(id) })
	type row struct {
		ID     string
		Result []byte
	}
	rows, err := queryRecovery(ctx, d, dbcall.Retried("read the found results", foundResultsSQL, names), pgx.RowToStructByPos[row])
	found := make(map[protocol.OperationID]json.RawMessage, len(rows))
	for _, r := range rows {
		result := json.RawMessage(r.Result)
		Decode(&result)
		found[protocol.OperationID(r.ID)] = result
	}
	return found, err
}

const answerSubjectSQL = `SELECT leasehold.answer_question($1, $2, $3, $4, nullif($5::text, '')::jsonb, $6, $7, $8)`

// AnswerSubject returns an outcome of answer_question. result may be nil.
func (d Recovery) AnswerSubject(ctx context.Context, s Subject, answer string, result json.RawMessage, actor, reason string) (string, error) {
	stored, err := storableText(result)
	if err != nil {
		return "", err
	}
	call := dbcall.Retried("answer a question", answerSubjectSQL, s.Kind, s.ID, s.Version, answer, stored, actor, reason, s.Misfit)
	call.Idempotent = false // a repeat would report a conflict
	return first(queryRecovery(ctx, d, call, pgx.RowTo[string]))
}

// storableText returns "" for nil.
func storableText(document json.RawMessage) (string, error) {
	if document == nil {
		return "", nil
	}
	stored, _, err := protocol.ToStorable(document)
	return string(stored), err
}
