package main

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgxpool"
)

// operation is a row of Leasehold's ledger.
type operation struct {
	ID        string
	Tool      string
	Status    string
	Attention *string
	// UnknownAt is when the operation first became unknown, and Settled is when it was resolved.
	UnknownAt, Settled *time.Time
	ResolvedBy         *string
	Task, Step         string
	Invoice            string
	// MaxAttempts and MaxRequest are the stored capabilities attempts and max_request.
	MaxAttempts int
	MaxRequest  time.Duration
}

// takeover is a lease that was acquired after the previous one expired.
type takeover struct {
	At, Expired time.Time
	From        string // the previous owner
}

// snapshot is the final state of Leasehold's ledger.
type snapshot struct {
	Operations      []operation
	Runs            map[string]string // status by run
	Histories       map[string]string // for a live run, its workflow and its task's last journal entries
	Tasks           map[string]bool
	Takeovers       []takeover
	Resent          int
	Granted         int // claims
	Blocked         int // runs that a deploy blocked
	Stopped         int // repeats stopped by once_within
	StoppedByPurged int // those whose holder was purged
	Late            int // responses that arrived after their claim expired
}

// runsSQL adds to a live run what explains it, because CI keeps the output but not the histories.
// Equal entries, such as the parks of a blocked run, are counted.
const runsSQL = `
	SELECT r.run_id::text, r.status, r.task_id, CASE WHEN r.finished_at IS NULL THEN r.workflow || coalesce((
	  SELECT string_agg(format(E'\n      %s x%s', e.entry, e.n), '' ORDER BY e.run_id, e.revision) FROM (
	    SELECT j.run_id, min(j.revision) AS revision, count(*) AS n,
	           left(concat_ws(' ', right(j.run_id::text, 4), j.kind, j.step_id, j.payload - 'since' - 'pause_ms'), 300) AS entry
	    FROM leasehold.agent_runs p JOIN leasehold.run_journal j USING (run_id) WHERE p.task_id = r.task_id
	    GROUP BY j.run_id, entry ORDER BY 1 DESC, 2 DESC LIMIT 25) e), '') ELSE '' END
	FROM leasehold.agent_runs r`

func readSnapshot(ctx context.Context, db *pgxpool.Pool) (snapshot, error) {
	a := snapshot{Runs: map[string]string{}, Histories: map[string]string{}, Tasks: map[string]bool{}}
	rows, err := db.Query(ctx, `
		SELECT o.operation_id, o.tool_name, o.status, o.attention,
		  (SELECT min(j.created_at) FROM leasehold.operation_journal j
		   WHERE j.operation_id = o.operation_id AND j.entry = 0 AND j.to_status = 'unknown'),
		  (SELECT min(j.created_at) FROM leasehold.operation_journal j
		   WHERE j.operation_id = o.operation_id AND j.entry = 0 AND j.from_status = 'unknown'
		     AND j.to_status IN ('succeeded','failed_final')),
		  o.resolved_by, r.task_id, o.step_id, coalesce(o.request_body ->> 'invoice', ''),
		  coalesce((o.capabilities ->> 'attempts')::int, 0), (o.capabilities ->> 'max_request_ms')::bigint * interval '1 ms'
		FROM leasehold.tool_operations o JOIN leasehold.agent_runs r USING (run_id)`)
	if err != nil {
		return a, fmt.Errorf("read operations: %w", err)
	}
	if a.Operations, err = pgx.CollectRows(rows, pgx.RowToStructByPos[operation]); err != nil {
		return a, fmt.Errorf("read operations: %w", err)
	}
	if rows, err = db.Query(ctx, runsSQL); err != nil {
		return a, fmt.Errorf("read runs: %w", err)
	}
	var run, status, task, history string
	if _, err := pgx.ForEachRow(rows, []any{&run, &status, &task, &history}, func() error {
		a.Runs[run], a.Histories[run], a.Tasks[task] = status, history, true
		return nil
	}); err != nil {
		return a, fmt.Errorf("read runs: %w", err)
	}
	if rows, err = db.Query(ctx, `SELECT created_at, previous_expires_at, previous_owner FROM leasehold.lease_journal
		WHERE previous_owner IS NOT NULL AND previous_expires_at IS NOT NULL`); err != nil {
		return a, fmt.Errorf("read takeovers: %w", err)
	}
	if a.Takeovers, err = pgx.CollectRows(rows, pgx.RowToStructByPos[takeover]); err != nil {
		return a, fmt.Errorf("read takeovers: %w", err)
	}
	err = db.QueryRow(ctx, `SELECT count(*) FILTER (WHERE entry = 0 AND kind = 'resend'),
		  count(*) FILTER (WHERE entry = 0 AND kind = 'claim'),
		  count(*) FILTER (WHERE entry > 0 AND kind = 'evidence'),
		  (SELECT count(DISTINCT run_id) FROM leasehold.run_journal WHERE kind = 'park' AND payload ? 'blocked'),
		  count(*) FILTER (WHERE evidence ? 'repeats'), count(*) FILTER (WHERE result ? '$purged')
		FROM leasehold.operation_journal`).Scan(&a.Resent, &a.Granted, &a.Late, &a.Blocked, &a.Stopped, &a.StoppedByPurged)
	if err != nil {
		return a, fmt.Errorf("count attempts: %w", err)
	}
	return a, nil
}

// durations is a sample for percentiles.
type durations []time.Duration

// at returns the p-th percentile, or 0 for an empty sample.
func (s durations) at(p int) time.Duration {
	if len(s) == 0 {
		return 0
	}
	slices.Sort(s)
	return s[min(len(s)-1, len(s)*p/100)]
}

// takeoverTimes returns the delays between a lease's expiry and its takeover. It skips those near a
// jump of the database clock, whose timestamps are unreliable.
func (a snapshot) takeoverTimes(steps []period) durations {
	var out durations
	for _, t := range a.Takeovers {
		if !stepped(steps, t.Expired, t.At) {
			out = append(out, t.At.Sub(t.Expired))
		}
	}
	return out
}

// convergence returns how long operations stayed unknown, if they were resolved without an
// operator.
func (a snapshot) convergence(steps []period) durations {
	var out durations
	for _, o := range a.Operations {
		if o.UnknownAt != nil && o.Settled != nil && *o.ResolvedBy != "operator" && !stepped(steps, *o.UnknownAt, *o.Settled) {
			out = append(out, o.Settled.Sub(*o.UnknownAt))
		}
	}
	return out
}

// stepped reports whether an interval of database time overlaps a period in which that clock was
// wrong.
func stepped(steps []period, from, to time.Time) bool {
	if to.Before(from) {
		return true
	}
	const late = 2 * time.Second // rows with a wrong timestamp are committed within this time
	for _, p := range steps {
		for _, off := range []time.Duration{0, p.ahead} {
			if to.After(p.from.Add(off-time.Second)) && from.Before(p.to.Add(off+late)) {
				return true
			}
		}
	}
	return false
}
