package store

import (
	"context"
	"fmt"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgtype"
	"github.com/jackc/pgx/v5/pgtype/zeronull"

	"github.com/leasehold/leasehold/internal/durations"
	"github.com/leasehold/leasehold/pkg/protocol"
)

const expireClaimsSQL = `SELECT operation_id, revision, run_id, tool_name FROM leasehold.expire_claims($1)`

// ExpiredClaim is an operation that became unknown because its claim expired.
type ExpiredClaim struct {
	ID       protocol.OperationID
	Revision protocol.Revision
	RunID    protocol.RunID
	Tool     string
}

// ExpireClaims marks up to limit operations (at most 100) with expired claims as unknown.
func (s *Store) ExpireClaims(ctx context.Context, limit int) ([]ExpiredClaim, error) {
	return query(ctx, s, s.shrinking(retried("expire claims", expireClaimsSQL, limit)), pgx.RowToStructByPos[ExpiredClaim])
}

const dueToolsSQL = `SELECT leasehold.due_tools()`

// DueTools returns the tools that have an unknown operation due for reconciliation.
func (s *Store) DueTools(ctx context.Context) ([]string, error) {
	return query(ctx, s, retried("list tools with due operations", dueToolsSQL), pgx.RowTo[string])
}

const takeDoubtsSQL = `SELECT operation_id, revision, run_id, step_id, effect_version, tool_name AS tool, request_digest AS digest,
    attempts AS attempt, first_send_at, coalesce(remote_id, '') AS remote_id, rounds, unknown_ms, resend_after_ms, retention_left_ms, settle_left_ms,
    run_live, coalesce(last_basis, '') AS last_basis, none_executed, taken_at, since_send_ms, cancelling, authorized,
    registered_incarnation, registered_epoch, ended, overlapped, succeed_after_ms
  FROM leasehold.take_doubts($1, $2, $3, $4, $5::text::jsonb, $6)`

const readDoubtsSQL = `SELECT operation_id, request_body, capabilities, late_status, late_remote_id, late_result,
    coalesce(late_called_back, false)
  FROM leasehold.read_doubts($1, $2)`

// TakeDoubts claims due unknown operations for ttl, at most slots[tool] of each tool. owner must be
// fresh for each call. An operation that is neither resolved nor rescheduled within ttl can be
// claimed again.
func (s *Store) TakeDoubts(
	ctx context.Context, owner protocol.Owner, slots map[string]int, ttl time.Duration,
) ([]Doubt, error) {
	return s.takeDoubts(ctx, owner, slots, ttl, false)
}

// TakeEndingDoubts is [Store.TakeDoubts] for only the resumable calls that are stopped, or that their run no longer wants.
func (s *Store) TakeEndingDoubts(ctx context.Context, owner protocol.Owner, slots map[string]int, ttl time.Duration) ([]Doubt, error) {
	return s.takeDoubts(ctx, owner, slots, ttl, true)
}

func (s *Store) takeDoubts(ctx context.Context, owner protocol.Owner, slots map[string]int, ttl time.Duration, onlyEnding bool) ([]Doubt, error) {
	var (
		tools []string
		rooms []int32
	)
	for tool, n := range slots {
		if n > 0 {
			tools, rooms = append(tools, tool), append(rooms, int32(n))
		}
	}
	if len(tools) == 0 {
		return nil, nil
	}
	// After a lost reply, the claims simply expire after ttl.
	list, err := query(ctx, s, once("claim unknown operations", takeDoubtsSQL, owner.String(), tools, rooms, ttl.Milliseconds(), (*s.senders)(ctx, tools), onlyEnding),
		func(row pgx.CollectableRow) (Doubt, error) { return scanUnknown(row, owner) })
	if err != nil || len(list) == 0 {
		return nil, err
	}
	return s.readUnknownBodies(ctx, owner, list)
}

func scanUnknown(row pgx.CollectableRow, owner protocol.Owner) (Doubt, error) {
	v, err := pgx.RowToStructByNameLax[struct {
		Doubt
		OperationID           protocol.OperationID
		Revision              protocol.Revision
		RegisteredIncarnation protocol.Incarnation
		RegisteredEpoch       protocol.Epoch
		FirstSendAt           zeronull.Timestamptz

		UnknownMS, SinceSendMS, ResendAfterMS, RetentionLeftMS, SettleLeftMS, SucceedAfterMS pgtype.Int8
	}](row)
	d := v.Doubt
	d.Claim = protocol.Claim{OperationID: v.OperationID, Owner: owner, Revision: v.Revision}
	d.Fence = protocol.Fence{Incarnation: v.RegisteredIncarnation, Epoch: v.RegisteredEpoch}
	d.FirstSentAt, d.UnknownSince, d.SinceSend = time.Time(v.FirstSendAt), millis(v.UnknownMS.Int64), millis(v.SinceSendMS.Int64)
	d.ResendAfter, d.RetentionLeft, d.SettleLeft = millis(v.ResendAfterMS.Int64), millis(v.RetentionLeftMS.Int64), millis(v.SettleLeftMS.Int64)
	d.SucceedAfter = millis(v.SucceedAfterMS.Int64)
	return d, err
}

func (s *Store) readUnknownBodies(ctx context.Context, owner protocol.Owner, list []Doubt) ([]Doubt, error) {
	type body struct {
		ID                       string
		Body, Capabilities       []byte
		LateStatus, LateRemoteID *string
		LateResult               []byte
		CalledBack               bool
	}
	ids := mapSlice(list, func(d Doubt) string { return string(d.Claim.OperationID) })
	rows, err := query(ctx, s, retried("read unknown operations", readDoubtsSQL, owner.String(), ids), pgx.RowToStructByPos[body])
	if err != nil {
		return nil, err
	}
	byID := make(map[string]body, len(rows))
	for _, b := range rows {
		byID[b.ID] = b
	}
	out := list[:0]
	for _, d := range list {
		b, ok := byID[string(d.Claim.OperationID)]
		if !ok {
			continue // late evidence or an operator has ended the claim
		}
		d.Body, d.Capabilities = b.Body, b.Capabilities
		if b.LateStatus != nil {
			d.Late = &LateAnswer{protocol.OperationStatus(*b.LateStatus), deref(b.LateRemoteID), b.LateResult, b.CalledBack}
		}
		out = append(out, d)
	}
	return out, nil
}

const resolveOperationsSQL = `SELECT item, outcome, revision
  FROM leasehold.resolve_operations($1, $2, $3, $4, $5, $6, $7, $8, $9, $10, $11, $12, $13, $14)`

// ResolveOperations gives unknown operations a final status, or reschedules them (status unknown)
// with new evidence and a delay. It notifies the workers that wait for them.
//
// Each resolution has its own outcome. ErrNotAllowed means that the database rejects the conclusion, for example
// because a query found no effect while the effect could still appear. Reschedule that operation.
func (s *Store) ResolveOperations(ctx context.Context, rs []Resolution) ([]OperationOutcome, error) {
	results := mapSlice(rs, func(r Resolution) OperationResult {
		return OperationResult{
			Claim: r.Claim, Call: r.Call, Digest: r.Digest, Status: r.Status, RemoteID: r.RemoteID, Result: r.Result,
			Basis: r.Basis, Evidence: r.Evidence, Attention: r.Attention, NextAttempt: r.NextAttempt,
		}
	})
	c := resultColumnsOf(results)
	by := mapSlice(rs, func(r Resolution) *string { return nullText(r.ResolvedBy) })
	rows, err := query(ctx, s, retried("resolve operations", resolveOperationsSQL,
		c.ids, c.owners, c.revisions, c.calls, c.digests, c.statuses, c.remotes, c.results, by, c.bases,
		c.evidence, c.attentions, c.next, singleWait(len(rs)),
	), pgx.RowToStructByPos[outcomeRow])
	if err != nil {
		return nil, err
	}
	out := make([]OperationOutcome, len(rs))
	for _, r := range rows {
		out[r.Item-1] = operationOutcome("resolve", rs[r.Item-1].Claim.OperationID, r)
	}
	s.notifyFinished(out, func(i int) bool { return rs[i].Status.Final() })
	s.notifier.send(ChannelRuns)
	return out, nil
}

const decideOperationSQL = `SELECT outcome, status, revision
  FROM leasehold.decide_operation($1, $2, $3, $4, $5, $6, $7)`

// DecideOperation stores an operator's decision about an unknown operation. It can also mark a prepared operation as
// succeeded, if the operation may have been sent in a lost history.
//
// The error wraps ErrNotFound, ErrTerminal (the operation is final), ErrConflict (the revision has changed), ErrNotAllowed
// (the status allows no such decision, or a request may still be in flight), ErrSecondPerson (a second operator must
// confirm) or ErrInvalid.
func (s *Store) DecideOperation(ctx context.Context, d Decision) (protocol.Revision, error) {
	verb := fmt.Sprintf("decide operation %s", d.OperationID)
	r, err := s.act(ctx, verb, decideOperationSQL,
		string(d.OperationID), int64(d.Revision), string(d.Status), nullText(d.RemoteID), jsonText(d.Result),
		d.Actor.Name, d.Actor.Reason)
	if err != nil {
		return 0, err
	}
	revision := protocol.Revision(r.Revision)
	if r.Outcome == "not_allowed" && string(r.Status) == string(protocol.OperationUnknown) {
		return revision, r.err(verb, s.inFlightAdvice(ctx, d.OperationID))
	}
	switch r.Outcome {
	case "ok":
		s.notifier.send(ChannelResults, d.OperationID)
		s.notifier.send(ChannelRuns)
		return revision, nil
	case "same_person":
		return revision, fmt.Errorf("%s: %w: %s made the proposal", verb, protocol.ErrSecondPerson, d.Actor.Name)
	default:
		return revision, r.err(verb, fmt.Sprintf("the operation is %s. Only an unknown one can be resolved. One that is held after a failover can be marked succeeded, approved or denied", r.Status))
	}
}

// inFlightAdvice says when an unknown operation can be decided.
func (s *Store) inFlightAdvice(ctx context.Context, id protocol.OperationID) string {
	const why = "its last request may still be in flight and take effect. "
	desk, err := s.ReadDesk(ctx, id)
	if err != nil {
		return why + "`leasehold operation show` says for how long"
	}
	wait := durations.Sum(max(desk.ResendAfter, 0).Truncate(time.Second), time.Second)
	return why + fmt.Sprintf("Wait %s, check the service again, and then repeat this decision", wait)
}
