// Package causes works out why live runs are not moving. The package's list of cause kinds defines what appears on the
// Stuck page, in the metrics and the alert for stuck runs, and in the "stuck" notification event.
//
// A cause is advice. No run or operation changes because of one.
package causes

import (
	"slices"
	"time"

	"github.com/leasehold/leasehold/pkg/store"
)

type kind struct {
	name  store.CauseKind
	title string
	// overdueAfter is how long the cause lasts before it is announced and alerted.
	overdueAfter time.Duration
}

// never is the overdueAfter of a cause that is announced in another way: by its own notification event, or as the cause of a child run.
const never = 0

func list() []kind {
	return []kind{
		{store.CauseReview, "manual review", never},
		{store.CauseApproval, "approval", never},
		{store.CauseQuestion, "question", never},
		{store.CauseBlocked, "blocked", never},
		{store.CauseNoWorker, "no worker", 5 * time.Minute},
		{store.CausePaused, "paused", time.Hour},
		{store.CauseNoDispatcher, "no dispatcher", 5 * time.Minute},
		{store.CauseNoReconciler, "no reconciler", 5 * time.Minute},
		{store.CauseToolDown, "tool down", 5 * time.Minute},
		{store.CauseModelDown, "model down", 5 * time.Minute},
		{store.CauseLostResponse, "lost response", 15 * time.Minute},
		{store.CauseRetrying, "retrying", 15 * time.Minute},
		{store.CauseNoProgress, "no progress", 15 * time.Minute},
		{store.CauseChild, "stuck child", never},
		{store.CauseLimit, "limit", time.Hour},
		{store.CauseOverlap, "skipped ticks", 15 * time.Minute},
	}
}

// Kinds returns all kinds of cause. A run with several causes gets the earliest in this list.
func Kinds() []store.CauseKind {
	var names []store.CauseKind
	for _, k := range list() {
		names = append(names, k.name)
	}
	return names
}

func kindOf(name store.CauseKind) kind {
	if i := slices.Index(Kinds(), name); i >= 0 {
		return list()[i]
	}
	return kind{name, string(name), never}
}

// Title returns the display name of a kind of cause.
func Title(name store.CauseKind) string { return kindOf(name).title }

func isOverdue(c store.Cause, now time.Time) bool {
	after := kindOf(c.Kind).overdueAfter
	return after != never && now.Sub(c.Since) >= after
}
