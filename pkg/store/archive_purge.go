package store

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/google/uuid"
	"github.com/jackc/pgx/v5"

	"github.com/leasehold/leasehold/pkg/protocol"
)

// Purge describes one purge of all finished work that is past its [RetentionRule.PurgeAfter].
type Purge struct {
	Rules Retention
	// ForgetAfter is how long the id and outcome of a purged task are kept. Zero means forever. Once they are deleted,
	// submitting the same task id runs the task again.
	ForgetAfter time.Duration
	// Batch is the number of tasks per transaction, from 1 to 100.
	Batch int
	// DryRun counts the tasks and runs, and deletes nothing.
	DryRun bool
	Actor  Actor
	// Step, if not nil, is called between transactions with the totals so far. It may pause the
	// purge, or stop it with an error.
	Step func(Purged) error
}

// Purged counts what a purge has deleted.
type Purged struct {
	Tasks int `json:"tasks"` // including children and compensations
	Runs  int `json:"runs"`
	// AuditEntries counts the entries that programs wrote about purged work.
	AuditEntries int `json:"audit_entries"`
	// Forgotten counts the records of purged tasks that were past ForgetAfter.
	Forgotten int `json:"forgotten"`
	// Failed counts the tasks that were skipped after an error. [Store.ArchiveState] shows the newest failure.
	Failed int `json:"failed"`
}

// Purge deletes finished task families, and the finished runs of continue-as-new chains. Of a family, only the root
// task's id and outcome remain. The intents of its operations also stay until their once_within window ends.
//
// Each transaction deletes whole families or whole runs of a chain, so the purge is safe to interrupt and to repeat.
// With an error, Purge also returns the counts of what it has deleted so far.
func (s *Store) Purge(ctx context.Context, p Purge) (Purged, error) {
	pass := purgePass{Purge: p, store: s, rules: p.Rules.columns(), began: time.Now()} //nolint:forbidigo // only the elapsed time is used
	err := pass.run(ctx)
	return pass.done, err
}

type purgePass struct {
	Purge

	store *Store
	rules ruleColumns
	began time.Time
	done  Purged
}

// dueAtStart returns rules that select only what was due when the pass began. A pass that also took
// what becomes due meanwhile might never end under load.
func (p *purgePass) dueAtStart() ruleColumns {
	c, elapsed := p.rules, time.Since(p.began).Milliseconds() //nolint:forbidigo // the database clock still decides what is due
	c.purgeMS = mapSlice(c.purgeMS, func(ms int64) int64 {
		if ms == 0 {
			return 0
		}
		return ms + elapsed
	})
	return c
}

func (p *purgePass) run(ctx context.Context) error {
	// A family with a long continue-as-new chain is deferred until the chain's earlier runs are purged. So scan again
	// while that makes progress.
	for again := p.Rules.Purges(); again; {
		before := p.done.Runs
		deferred, err := p.scan(ctx)
		if err != nil {
			return err
		}
		again = deferred > 0 && p.done.Runs > before
	}
	if p.DryRun {
		return nil
	}
	if err := p.trimAudit(ctx); err != nil {
		return err
	}
	return p.expireRecords(ctx)
}

func (p *purgePass) step() error {
	if p.Step == nil {
		return nil
	}
	return p.Step(p.done)
}

const purgeRunsSQL = `SELECT tasks, runs, deferred FROM leasehold.purge_runs($1, $2, $3, $4, $5, $6, $7, $8, $9)`

// scan makes one pass over all old runs.
func (p *purgePass) scan(ctx context.Context) (deferred int, err error) {
	type row struct{ Tasks, Runs, Deferred int }
	c := p.rules
	purge := func(runs []uuid.UUID, limit time.Duration) error {
		got, err := queryRow(ctx, p.store, retried("purge tasks", purgeRunsSQL,
			uuidArray(runs), c.tenants, c.workflows, c.queues, c.purgeMS, c.export, p.DryRun, p.Actor.Name, p.Actor.Reason).limitedTo(limit), pgx.RowToStructByPos[row])
		p.done.Tasks, p.done.Runs, deferred = p.done.Tasks+got.Tasks, p.done.Runs+got.Runs, deferred+got.Deferred
		return err
	}
	p.done.Failed = 0 // an earlier scan's failures are tried again
	for after := (uuid.UUID{}); ; {
		found, err := p.store.retentionCandidates(ctx, true, after, p.Batch, p.dueAtStart())
		if err != nil {
			return 0, err
		}
		failed := 0
		if p.DryRun {
			err = purge(found.Runs, retentionTaskLimit)
		} else {
			failed, err = p.store.isolating(ctx, "purge", found.Runs, purge)
		}
		p.done.Failed += failed
		if err != nil || found.Next == nil {
			return deferred, err
		}
		if err := p.step(); err != nil {
			return 0, err
		}
		after = *found.Next
	}
}

const purgeAuditSQL = `SELECT next, deleted FROM leasehold.purge_audit($1, $2, $3)`

func (p *purgePass) trimAudit(ctx context.Context) error {
	type row struct {
		Next    *int64
		Deleted int
	}
	ages := slices.DeleteFunc(slices.Clone(p.rules.purgeMS), func(ms int64) bool { return ms == 0 })
	for after := int64(0); len(ages) > 0; {
		got, err := queryRow(ctx, p.store, p.store.shrinking(retried("purge the audit log", purgeAuditSQL, after, slices.Min(ages), slices.Max(ages))).limitedTo(retentionTaskLimit),
			pgx.RowToStructByPos[row])
		p.done.AuditEntries += got.Deleted
		if err != nil || got.Next == nil {
			return err
		}
		if err := p.step(); err != nil {
			return err
		}
		after = *got.Next
	}
	return nil
}

const expireRecordsSQL = `SELECT more, forgotten FROM leasehold.expire_records($1, $2)`

func (p *purgePass) expireRecords(ctx context.Context) error {
	type row struct {
		More      bool
		Forgotten int
	}
	for {
		got, err := queryRow(ctx, p.store, p.store.shrinking(retried("expire the records of purged tasks", expireRecordsSQL,
			p.ForgetAfter.Milliseconds(), p.Actor.Name)).limitedTo(retentionTaskLimit), pgx.RowToStructByPos[row])
		p.done.Forgotten += got.Forgotten
		if err != nil || !got.More {
			return err
		}
		if err := p.step(); err != nil {
			return err
		}
	}
}

// Erased describes what [Store.EraseTask] has deleted.
type Erased struct {
	Purged

	// CopiedTo lists up to 100 other tasks that still have a copy of a result of the erased family. A task gets such a
	// copy when once_within stops its call as a repeat of one of the family's calls.
	CopiedTo []protocol.TaskID `json:"copied_to,omitempty"`
}

const eraseTaskSQL = `SELECT outcome, coalesce(detail, ''), tasks, runs, copied_to FROM leasehold.erase_task($1, $2, $3, $4)`

// EraseTask purges a finished task with its descendants and compensations in one transaction, whatever its age. by.Reason
// is required unless dryRun is set. For a task that is already purged, EraseTask deletes the tool responses that have
// arrived since the purge.
//
// The error wraps ErrNotFound if the task does not exist. It wraps ErrNotAllowed if the task is not the root of its
// family, or the family has open work.
func (s *Store) EraseTask(ctx context.Context, id protocol.TaskID, dryRun bool, by Actor) (Erased, error) {
	type row struct {
		Outcome, Detail string
		Tasks, Runs     int
		CopiedTo        []protocol.TaskID
	}
	verb := fmt.Sprintf("erase task %q", id)
	got, err := queryRow(ctx, s, retried(verb, eraseTaskSQL, string(id), dryRun, by.Name, by.Reason).limitedTo(time.Hour), pgx.RowToStructByPos[row])
	switch got.Outcome {
	case "missing":
		err = fmt.Errorf("%s: %w", verb, protocol.ErrNotFound)
	case "not_root":
		err = fmt.Errorf("%s: %w: it belongs to the family of task %q; erase that task", verb, protocol.ErrNotAllowed, got.Detail)
	case "refused":
		err = fmt.Errorf("%s: %w: %s", verb, protocol.ErrNotAllowed, got.Detail)
	}
	return Erased{Purged{Tasks: got.Tasks, Runs: got.Runs}, got.CopiedTo}, err
}
