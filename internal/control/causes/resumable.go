package causes

import (
	"fmt"
	"slices"

	"github.com/leasehold/leasehold/internal/db/dbquery"
	"github.com/leasehold/leasehold/pkg/store"
)

// maxFailures is the number of attempts in a row without progress from which a resumable call keeps failing. It must match
// the SQL function resumable_state.
const maxFailures = 3

// The advice for a resumable call that needs manual review. Such a call has no remote service to check.
const (
	crashingAdvice = "Check the exit and memory of the processes that ran it. It is not resent until you decide. " +
		"After the fix, run leasehold operation resend, which goes on from the last progress. " +
		"To give up, remove its work and run leasehold operation resolve --did-not-happen."
	stoppedAdvice = "To go on from its last progress, run leasehold operation resend. To give up, remove its work and run " +
		"leasehold operation resolve --did-not-happen. To keep its work and end the task, run leasehold run cancel --keep-effects."
	failingAdvice = "Fix the cause of its error. It is still resent, and leaves the inbox when it saves new progress or ends. " +
		"To give up, remove its work and run leasehold operation resolve --did-not-happen."
)

// ResumableAdvice returns the advice for a resumable call that needs manual review, or "" if the usual advice applies.
func ResumableAdvice(r *dbquery.ResumableState) string {
	switch {
	case r == nil:
	case r.Stopped:
		return stoppedAdvice
	case r.Crashing:
		return crashingAdvice
	case r.Running || !r.ResumesAt.IsZero():
		return failingAdvice
	}
	return ""
}

// stallCause covers a resumable call that is running and in progress.
func stallCause(f dbquery.RunFacts, o dbquery.OperationFacts) *store.Cause {
	r := o.Resumable
	if f.Now.Sub(r.Since) < longJob {
		return nil
	}
	next := "Check the log of the process that runs it. If the attempt hangs, restart that process or wait for the tool's timeout; another attempt follows."
	if r.Stopping {
		next += " Its run no longer wants it, which a function learns from functool.WhileWanted."
	}
	if r.ProgressAt.IsZero() {
		return newCause(store.CauseNoProgress, r.Since, "call to "+o.Tool+" has run for "+age(f.Now, r.Since)+" without saving any progress",
			"That is normal if its function never calls functool.SaveProgress, and raises no alert. "+next)
	}
	return newCause(store.CauseNoProgress, r.Since, "call to "+o.Tool+" is running, but has saved no new progress for "+age(f.Now, r.ProgressAt), next)
}

// failingCause covers a resumable call whose attempts keep ending without progress.
func failingCause(f dbquery.RunFacts, o dbquery.OperationFacts) *store.Cause {
	advice := "It is still resent. Fix the cause of the error"
	if o.Resumable.Stopping {
		advice += "."
	} else {
		advice += orCancel(f)
	}
	return newCause(store.CauseRetrying, o.Since,
		fmt.Sprintf("call to %s has failed %d times without progress%s", o.Tool, o.Resumable.Failures, endingOf(o)), advice+endingAdvice(o))
}

// withoutSilentCalls leaves out the resumable calls that are in progress and have never saved any. Saving is optional, so
// nothing shows that such a call hangs, and it must raise no alert. Its tool's timeout ends an attempt that does hang.
func withoutSilentCalls(f dbquery.RunFacts) dbquery.RunFacts {
	f.Operations = slices.DeleteFunc(slices.Clone(f.Operations), func(o dbquery.OperationFacts) bool {
		return o.Resumable != nil && o.Resumable.InProgress && o.Resumable.ProgressAt.IsZero()
	})
	return f
}
