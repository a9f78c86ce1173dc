package sqltool

import (
	"context"
	"strconv"
	"sync/atomic"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgxpool"

	"github.com/leasehold/leasehold/internal/tool/secret"
	"github.com/leasehold/leasehold/pkg/tools"
	"github.com/leasehold/leasehold/pkg/tools/internal/verdict"
)

// adapter is one tool: one statement in one database.
type adapter struct {
	*Config

	pool  *pgxpool.Pool
	known *secret.Redactor
	// members are those of the request that the statement reads, or nil if they are not checked.
	members []string
	// inspected is set once the server has validated the statement.
	inspected atomic.Bool
}

var (
	_ tools.Adapter = (*adapter)(nil)
	_ tools.Querier = (*adapter)(nil)
	_ tools.Lister  = (*adapter)(nil)
)

// RequestTimeout returns the maximum duration of a call.
func (a *adapter) RequestTimeout() time.Duration { return a.Timeout }

// Close ends the tool's connections, once they are no longer in use.
func (a *adapter) Close() error {
	a.pool.Close()
	return nil
}

// Call implements tools.Adapter.
func (a *adapter) Call(ctx context.Context, req tools.Request) tools.Outcome {
	if err := missingMember(a.members, req.Body); err != nil {
		o := verdict.Plain(tools.NotSent, "not sent: "+err.Error())
		o.Ended = tools.EndedWithMisfit
		return o
	}
	limited, cancel := context.WithTimeout(ctx, a.Timeout)
	defer cancel()
	tx, err := a.open(limited)
	if err != nil {
		return a.outcome(tools.NotSent, "no transaction was begun", err)
	}
	defer tx.end(ctx)
	if err := ctx.Err(); err != nil {
		return a.outcome(tools.NotSent, "too late", err)
	}
	o, commit := a.effect(limited, tx, req)
	if o.Kind == tools.Rejected && req.Attempt > 1 && a.recordMayBeDeleted(req) {
		// The violated constraint may be due to an earlier attempt's own row.
		o.Kind, o.Result = tools.Unknown, nil
		verdict.Append(&o, "; the record of an earlier attempt may have been deleted", nil)
	}
	if !commit {
		return o
	}
	// This is the last deadline check. If the process freezes here for longer than Timeout, the
	// server aborts the transaction before COMMIT arrives.
	if err := ctx.Err(); err != nil {
		return a.outcome(tools.NotExecuted, "not committed: the deadline passed", err)
	}
	if err := tx.commit(limited); err != nil {
		return a.outcome(tools.Unknown, "no reliable response to COMMIT", err)
	}
	return o
}

// Query implements tools.Querier.
//
// It tests for the operation's record by inserting it and then rolling back. A SELECT would miss the record of a sender whose
// COMMIT is in progress. That COMMIT can take any time, because statement_timeout does not limit a wait for a synchronous
// standby. The insert waits for such a sender. If the insert times out, the outcome is unknown.
func (a *adapter) Query(ctx context.Context, req tools.Request) tools.Outcome {
	limited, cancel := context.WithTimeout(ctx, a.Timeout)
	defer cancel()
	tx, err := a.open(limited)
	if err != nil {
		return a.outcome(tools.Unknown, "the record could not be read", err)
	}
	defer tx.end(ctx)
	absent, err := a.record(limited, tx, req)
	if err != nil {
		return a.outcome(tools.Unknown, "the record could not be read", err)
	}
	if absent && a.recordMayBeDeleted(req) {
		return verdict.Plain(tools.Unknown, "no effect record exists, but it may have been deleted after its retention")
	}
	if absent {
		return verdict.Plain(tools.Absent, "no effect record exists, and no transaction is writing one")
	}
	return a.find(limited, tx, req)
}

// recordMayBeDeleted reports whether the operation is old enough for its record to have been deleted. It compares two
// machines' clocks, and allows a tenth of the retention for skew. A false positive is safe: it only turns an absence or
// a resend's rejection into an unknown outcome.
func (a *adapter) recordMayBeDeleted(req tools.Request) bool {
	return !req.FirstSentAt.IsZero() && time.Since(req.FirstSentAt) > a.Capabilities.Retention-a.Capabilities.Retention/10
}

// record inserts the record, after waiting for any concurrent insert. It reports whether the record
// was absent.
func (a *adapter) record(ctx context.Context, tx pgx.Tx, req tools.Request) (absent bool, err error) {
	tag, err := tx.Exec(ctx, insertRecordSQL, string(req.OperationID), req.RunID.String(), string(req.StepID), req.Tool, req.Digest)
	return tag.RowsAffected() > 0, err
}

// find returns the recorded outcome, once the record is as durable as a new commit would be.
func (a *adapter) find(ctx context.Context, tx *transaction, req tools.Request) tools.Outcome {
	var digest string
	var result []byte
	err := tx.QueryRow(ctx, findRecordSQL, string(req.OperationID), a.idleTimeoutMS(), a.SynchronousCommit).Scan(&digest, &result, nil, nil)
	if err == nil {
		err = tx.commit(ctx)
	}
	if err != nil {
		// The record exists but is unreadable, or it was just deleted.
		return a.outcome(tools.Unknown, "the record could not be read", err)
	}
	if digest != req.Digest {
		return verdict.Plain(tools.KeyConflict, "the record is of a request with digest "+digest)
	}
	return a.succeeded("the effect record exists", result)
}

func (a *adapter) idleTimeoutMS() string { return strconv.FormatInt(a.Timeout.Milliseconds(), 10) }
