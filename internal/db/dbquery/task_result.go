package dbquery

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"time"

	"github.com/google/uuid"
	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgxpool"

	"github.com/leasehold/leasehold/internal/db/dbconn"
	"github.com/leasehold/leasehold/pkg/protocol"
)

const failureCodeSQL = `SELECT code, operation_id FROM leasehold.failure_code($1)`

// ReadFailure returns the failure code of a run and the operation concerned. Either may be empty.
func ReadFailure(ctx context.Context, pool *pgxpool.Pool, run protocol.RunID) (code string, operation protocol.OperationID, err error) {
	err = dbconn.With(ctx, pool, func(conn *pgxpool.Conn) error {
		return conn.QueryRow(ctx, failureCodeSQL, uuid.UUID(run)).Scan(&code, (*string)(&operation))
	})
	if err != nil && !errors.Is(err, pgx.ErrNoRows) {
		return "", "", fmt.Errorf("read failure code of run %s: %w", run, err)
	}
	return code, operation, nil
}

const listedResultSQL = `SELECT (
  SELECT CASE WHEN leasehold.hides_listed_results() THEN '{"$masked": "omit-from-logs"}' ELSE i.lost_result END
  FROM leasehold.operation_intents i WHERE i.operation_id = $1 AND i.lost_result IS NOT NULL)`

// ReadListedResult returns the result that an audit has recovered for a lost operation, or nil. It is masked
// if any tool has hidden fields.
func ReadListedResult(ctx context.Context, pool *pgxpool.Pool, id protocol.OperationID) (json.RawMessage, error) {
	var stored []byte
	err := dbconn.With(ctx, pool, func(conn *pgxpool.Conn) error { return conn.QueryRow(ctx, listedResultSQL, string(id)).Scan(&stored) })
	if err != nil || stored == nil {
		return nil, err
	}
	return protocol.FromStorable(stored)
}

// ValueSearch is the result of a search for a published value, as of a revision of the task's active run.
type ValueSearch struct {
	Run      protocol.RunID
	Revision protocol.Revision
	Status   protocol.RunStatus
	// Entry is the journal entry of the value, or nil.
	Entry *struct {
		Run      protocol.RunID `json:"run_id"`
		Revision protocol.Revision
		Payload  json.RawMessage
		At       time.Time `json:"created_at"`
	}
}

const publishedValueSQL = `SELECT run_id, revision, status, entry FROM leasehold.published_value($1, $2, $3, $4)`

// FindValue returns the latest value that a task has published under name. The argument last is the result of an
// earlier search, or zero. Journal entries that the earlier search has covered are not read again.
func FindValue(ctx context.Context, pool *pgxpool.Pool, task protocol.TaskID, name string, last ValueSearch) (s ValueSearch, err error) {
	err = dbconn.With(ctx, pool, func(conn *pgxpool.Conn) error {
		return conn.QueryRow(ctx, publishedValueSQL, string(task), name, uuid.UUID(last.Run), int64(last.Revision)).
			Scan((*uuid.UUID)(&s.Run), (*int64)(&s.Revision), (*string)(&s.Status), &s.Entry)
	})
	switch {
	case errors.Is(err, pgx.ErrNoRows):
		err = protocol.ErrNotFound
	case err != nil:
	case s.Entry != nil:
		s.Entry.Payload, err = protocol.FromStorable(s.Entry.Payload)
	case s.Run == last.Run:
		s.Entry = last.Entry
	}
	if err != nil {
		return s, fmt.Errorf("read value %q of task %q: %w", name, task, err)
	}
	return s, nil
}
