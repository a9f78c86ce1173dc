package store

import (
	"context"
	"encoding/json"
	"fmt"
	"time"

	"github.com/google/uuid"
	"github.com/jackc/pgx/v5"

	"github.com/leasehold/leasehold/internal/db/dbconn"
	"github.com/leasehold/leasehold/pkg/protocol"
)

// BlockedRun is a run that must neither go on nor fail, such as one whose code does not fit its journal.
type BlockedRun struct {
	RunID    protocol.RunID    `json:"run_id"`
	TaskID   protocol.TaskID   `json:"task_id"`
	Workflow string            `json:"workflow"`
	Blocked  protocol.Mismatch `json:"blocked"`
	Since    time.Time         `json:"since"`
	// BlockedDetail lacks the error and traceback of a bug, which the view of a single run has.
	BlockedDetail *protocol.MismatchDetail `json:"blocked_detail,omitempty"`
}

const listBlockedRunsSQL = `SELECT b.run_id, r.task_id, r.workflow, b.mismatch, b.since,
    (SELECT (e.payload -> 'blocked_detail') - 'error' - 'traceback' FROM leasehold.last_entry(b.run_id) e)
  FROM leasehold.blocked_runs() b
  CROSS JOIN LATERAL (SELECT x.task_id, x.workflow, x.tenant_id FROM leasehold.agent_runs x WHERE x.run_id = b.run_id OFFSET 0) r
  WHERE $1::text[] IS NULL OR r.tenant_id = ANY ($1) ORDER BY b.since, b.run_id LIMIT 1000`

// ListBlockedRuns lists up to 1,000 blocked runs, the longest blocked first.
func (s *Store) ListBlockedRuns(ctx context.Context) ([]BlockedRun, error) {
	return query(ctx, s, retried("list blocked runs", listBlockedRunsSQL, dbconn.Tenants(ctx)), pgx.RowToStructByPos[BlockedRun])
}

const continueRunSQL = `SELECT leasehold.continue_run($1, $2, $3, $4, $5)`

// ContinueRun lets a blocked run continue past the mismatch that the operator has seen. by.Reason must be set. The
// error wraps ErrNotFound, ErrConflict (the run is blocked by another mismatch) or ErrNotAllowed (the run is not
// blocked, would repeat an effect, or needs corrected code).
func (s *Store) ContinueRun(ctx context.Context, run protocol.RunID, seen protocol.Mismatch, by Actor) error {
	return s.continueRun(ctx, run, seen, false, by)
}

// ContinueRunWithRepeat is like [Store.ContinueRun], but also accepts that the run repeats an effect. See the field Repeats of
// [protocol.MismatchDetail].
func (s *Store) ContinueRunWithRepeat(ctx context.Context, run protocol.RunID, seen protocol.Mismatch, by Actor) error {
	return s.continueRun(ctx, run, seen, true, by)
}

func (s *Store) continueRun(ctx context.Context, run protocol.RunID, seen protocol.Mismatch, repeat bool, by Actor) error {
	verb := "continue run " + run.String()
	if seen.Recorded == "" && seen.Requested != "" {
		return fmt.Errorf("%s: %w: only corrected code, or the end of its error, lets it go on: %s", verb, protocol.ErrNotAllowed, seen)
	}
	mismatch, err := json.Marshal(seen)
	if err != nil {
		return fmt.Errorf("%s: %w", verb, err)
	}
	outcome, err := query(ctx, s, once(verb, continueRunSQL, uuid.UUID(run), string(mismatch), repeat, by.Name, by.Reason), pgx.RowTo[string])
	if err != nil {
		return err
	}
	switch outcome[0] {
	case "ok":
		s.notifier.send(ChannelRuns)
		return nil
	case "missing":
		return fmt.Errorf("%s: %w", verb, protocol.ErrNotFound)
	case "repeats":
		return fmt.Errorf("%s: %w: its next call has the request of %s, whose tool is gone, so it may repeat that effect under a new name. "+
			"Roll back, or keep the old call under a patch. To send it anyway, give --repeat-effects", verb, protocol.ErrNotAllowed, seen.Recorded)
	case "not_blocked":
		return fmt.Errorf("%s: %w: the run is not blocked", verb, protocol.ErrNotAllowed)
	}
	return fmt.Errorf("%s: %w: the run is now blocked by another mismatch", verb, protocol.ErrConflict)
}
