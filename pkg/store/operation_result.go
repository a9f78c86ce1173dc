package store

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgtype"

	"github.com/leasehold/leasehold/pkg/protocol"
)

const completeOperationsSQL = `SELECT item, outcome, revision, woke
  FROM leasehold.complete_operations($1, $2, $3, $4, $5, $6, $7, $8, $9, $10, $11, $12, $13)`

type completedRow struct {
	outcomeRow

	Woke bool
}

type outcomeRow struct {
	Item     int
	Outcome  string
	Revision int64
}

// CompleteOperations stores a dispatcher's results in one database call, and notifies the workers that wait for them.
// Each result has its own outcome. A result whose claim has ended is stored only as evidence, and its outcome is
// ErrClaimLost. If a result's outcome is ErrBusy, retry that result alone.
//
// If CompleteOperations itself returns an error, retry it with the same call ids until it returns outcomes.
func (s *Store) CompleteOperations(ctx context.Context, results []OperationResult) ([]OperationOutcome, error) {
	rows, err := query(ctx, s, retried("complete operations", completeOperationsSQL, completeArgs(results)...), scanCompletedRow)
	if err != nil {
		return nil, err
	}
	return s.completed(results, rows), nil
}

func completeArgs(results []OperationResult) []any {
	c := resultColumnsOf(results)
	return []any{
		c.ids, c.owners, c.revisions, c.calls, c.digests, c.statuses, c.remotes, c.results, c.bases,
		c.evidence, c.attentions, c.next, singleWait(len(results)),
	}
}

func scanCompletedRow(row pgx.CollectableRow) (r completedRow, err error) {
	err = row.Scan(&r.Item, &r.Outcome, &r.Revision, &r.Woke)
	return r, err
}

// completed returns the outcomes of committed results, and notifies workers.
func (s *Store) completed(results []OperationResult, rows []completedRow) []OperationOutcome {
	out := make([]OperationOutcome, len(results))
	woke := false
	for _, r := range rows {
		out[r.Item-1] = operationOutcome("complete", results[r.Item-1].Claim.OperationID, r.outcomeRow)
		woke = woke || r.Woke
	}
	s.notifyFinished(out, func(i int) bool { return results[i].Status.Final() })
	if woke {
		s.notifier.send(ChannelRuns)
	}
	if slices.ContainsFunc(results, func(r OperationResult) bool { return r.NextAttempt > 0 && r.NextAttempt < time.Second }) {
		s.notifier.send(ChannelRounds)
	}
	return out
}

// notifyFinished notifies workers of the operations that have become final.
func (s *Store) notifyFinished(out []OperationOutcome, final func(i int) bool) {
	ids := make([]protocol.OperationID, 0, len(out))
	for i, o := range out {
		if o.Err == nil && final(i) {
			ids = append(ids, o.ID)
		}
	}
	if len(ids) > 0 {
		s.notifier.send(ChannelResults, ids...)
	}
}

// singleWait returns the lock timeout in milliseconds for a call that stores this many results. A batch skips locked rows, so
// that one row cannot delay the other results. Only a call with a single result waits.
func singleWait(items int) int {
	if items == 1 {
		return 1000
	}
	return 0
}

func operationOutcome(verb string, id protocol.OperationID, r outcomeRow) OperationOutcome {
	o := OperationOutcome{ID: id, Revision: protocol.Revision(r.Revision)}
	var cause error
	switch r.Outcome {
	case "ok":
		return o
	case "busy":
		cause = protocol.ErrBusy
	case "missing":
		cause = protocol.ErrNotFound
	case "not_allowed":
		cause = protocol.ErrNotAllowed
	default:
		cause = protocol.ErrClaimLost
	}
	o.Err = fmt.Errorf("%s operation %s: %w", verb, id, cause)
	return o
}

const recordEvidenceSQL = `SELECT leasehold.record_evidence($1, $2, $3, $4, $5, $6, $7, $8, $9, $10)`

// RecordEvidence stores results as evidence without changing any status. It also works while the
// gate is closed, and for ids that the database does not know.
func (s *Store) RecordEvidence(ctx context.Context, results []OperationResult) error {
	c := resultColumnsOf(results)
	return s.exec(ctx, retried("record evidence", recordEvidenceSQL,
		c.ids, c.owners, c.revisions, c.calls, c.digests, c.statuses, c.remotes, c.results, c.bases, c.evidence,
	))
}

type resultColumns struct {
	ids, owners, digests, statuses []string
	revisions                      []int64
	calls                          []pgtype.UUID
	remotes, bases, attentions     []*string
	results, evidence              []*string
	next                           []int64
}

func resultColumnsOf(results []OperationResult) resultColumns {
	n := len(results)
	c := resultColumns{
		ids: make([]string, n), owners: make([]string, n), digests: make([]string, n), statuses: make([]string, n),
		revisions: make([]int64, n), next: make([]int64, n), calls: make([]pgtype.UUID, n),
		remotes: make([]*string, n), bases: make([]*string, n), attentions: make([]*string, n),
		results: make([]*string, n), evidence: make([]*string, n),
	}
	for i, r := range results {
		c.ids[i], c.owners[i], c.revisions[i] = string(r.Claim.OperationID), r.Claim.Owner.String(), int64(r.Claim.Revision)
		c.calls[i], c.digests[i], c.statuses[i] = uuidElement(r.Call), r.Digest, string(r.Status)
		c.remotes[i], c.bases[i], c.attentions[i] = nullText(r.RemoteID), nullText(r.Basis), nullText(r.Attention)
		c.results[i], c.evidence[i], c.next[i] = jsonText(r.Result), jsonText(r.Evidence), r.NextAttempt.Milliseconds()
	}
	return c
}
