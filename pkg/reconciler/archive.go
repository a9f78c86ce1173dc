package reconciler

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/leasehold/leasehold/internal/durations"
	"github.com/leasehold/leasehold/internal/loops"
	"github.com/leasehold/leasehold/pkg/protocol"
	"github.com/leasehold/leasehold/pkg/store"
)

const (
	retentionLoop = "archive tasks"
	// retentionActor is the actor in the audit log. The SQL function is_reconciler relies on it.
	retentionActor = "reconciler"
)

// applyRetention makes one pass of purging and one of archiving. A restarted pass just finds less to do.
func (r *Reconciler) applyRetention(ctx context.Context) (more bool, err error) {
	// Purge before archiving, so that a task that is due for both is not archived just before it is deleted. Purge even without
	// retention rules: a task that an operator has purged leaves a record, and this step deletes such records when they expire.
	err = errors.Join(r.store.SampleStorage(ctx), r.purge(ctx))
	if r.cfg.Retention.Ends() {
		err = errors.Join(err, r.archive(ctx))
	}
	return false, err
}

// pauseRetention limits the load of a pass.
func (r *Reconciler) pauseRetention(ctx context.Context) error {
	r.hooks.Beat(retentionLoop)
	loops.Sleep(ctx, r.cfg.ArchivePause)
	return ctx.Err()
}

func (r *Reconciler) archive(ctx context.Context) error {
	var total store.Archived
	defer func() {
		if total.Runs > 0 {
			r.log.InfoContext(ctx, "tasks archived", "tasks", total.Tasks, "runs", total.Runs, "rows", total.Entries)
		}
		r.warnSkipped(ctx, "archive", total.Failed)
	}()
	for from, began := (protocol.RunID{}), time.Now(); ; {
		moved, next, err := r.store.ArchiveTasks(ctx, from, r.cfg.ArchiveBatch, dueSince(r.cfg.Retention, began), retentionActor)
		total.Add(moved)
		if moved.Runs > 0 {
			r.hooks.Archived(moved)
		}
		if err != nil {
			return fmt.Errorf("archive tasks: %w", err)
		}
		from = next
		if from.IsZero() {
			return nil
		}
		if err := r.pauseRetention(ctx); err != nil {
			return err
		}
	}
}

// dueSince returns rules that archive only the tasks that were already due at began. Under load, a pass that also
// archived tasks that became due later might never end, and then no purge would start.
func dueSince(rules store.Retention, began time.Time) store.Retention {
	rules = slices.Clone(rules)
	for i := range rules {
		if rules[i].After > 0 {
			rules[i].After = durations.Sum(rules[i].After, time.Since(began))
		}
	}
	return rules
}

func (r *Reconciler) purge(ctx context.Context) error {
	var reported store.Purged
	report := func(total store.Purged) {
		if total.Runs > reported.Runs {
			r.hooks.Purged(total.Tasks-reported.Tasks, total.Runs-reported.Runs)
			reported = total
		}
	}
	total, err := r.store.Purge(ctx, store.Purge{
		Rules: r.cfg.Retention, ForgetAfter: r.cfg.ForgetAfter, Batch: r.cfg.ArchiveBatch,
		Actor: store.Actor{Name: retentionActor, Reason: "their retention is over"},
		Step:  func(total store.Purged) error { report(total); return r.pauseRetention(ctx) },
	})
	report(total)
	if total.Runs+total.AuditEntries+total.Forgotten > 0 {
		r.log.InfoContext(ctx, "tasks purged",
			"tasks", total.Tasks, "runs", total.Runs, "audit_entries", total.AuditEntries, "forgotten", total.Forgotten)
	}
	r.warnSkipped(ctx, "purge", total.Failed)
	return err
}

func (r *Reconciler) warnSkipped(ctx context.Context, action string, tasks int) {
	if tasks > 0 {
		r.log.WarnContext(ctx, "tasks were skipped after an error; see leasehold archive status", "action", action, "tasks", tasks)
	}
}
