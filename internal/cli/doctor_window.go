package cli

import (
	"context"
	"errors"
	"slices"

	"github.com/leasehold/leasehold/internal/control"
	"github.com/leasehold/leasehold/pkg/protocol"
	"github.com/leasehold/leasehold/pkg/store"
)

// defaultDoctorRuns is the default size of a window: the range of runs that `leasehold doctor` checks at a time.
const defaultDoctorRuns = 5000

// doctorWindows are the flags that select the runs to examine.
type doctorWindows struct {
	runs   int // 0 selects the whole database in one snapshot
	before protocol.RunID
	all    bool
}

// examine runs the doctor's checks on one window, which is a range of w.runs runs. If w.all is set, it continues with
// older windows. It returns the merged findings and the range that it has covered. It stops after a window in which a
// check did not finish.
func (w doctorWindows) examine(ctx context.Context, st *control.Service, o store.DoctorOptions) (found []store.Finding, covered store.DoctorWindow, err error) {
	if w.runs == 0 || (len(o.Groups) > 0 && !slices.Contains(o.Groups, store.DoctorLedger)) {
		found, err = st.Doctor(ctx, o)
		return found, covered, err
	}
	covered = store.DoctorWindow{From: w.before, Before: w.before, OpenWork: !w.all && w.before.IsZero()}
	for {
		if o.Window, err = st.NextDoctorWindow(ctx, covered.From, w.runs); err != nil {
			// The query for the next window has failed, as it does if a table is locked or missing. Still run the
			// quick checks, which need no window.
			o.Quick, o.Window = true, store.DoctorWindow{Before: covered.From}
			more, unfinished := st.Doctor(ctx, o)
			return mergeFindings(found, more, o.Samples), covered, errors.Join(err, unfinished)
		}
		o.Window.OpenWork = covered.OpenWork
		more, err := st.Doctor(ctx, o)
		found, covered.From = mergeFindings(found, more, o.Samples), o.Window.From
		if o.Quick {
			return found, store.DoctorWindow{}, err // quick checks do not depend on the window
		}
		if err != nil || !w.all || covered.From.IsZero() {
			return found, covered, err
		}
	}
}

func mergeFindings(found, more []store.Finding, samples int) []store.Finding {
	for _, f := range more {
		i := slices.IndexFunc(found, func(g store.Finding) bool { return g.Code == f.Code })
		if i < 0 {
			found = append(found, f)
			continue
		}
		rows := append(found[i].Rows, f.Rows...)
		found[i].Total, found[i].Rows = found[i].Total+f.Total, rows[:min(len(rows), samples)]
	}
	return found
}

// sayWindow tells the operator if older runs were left out.
func (e *env) sayWindow(w store.DoctorWindow) {
	if w.From.IsZero() {
		return
	}
	covered := "the runs"
	if w.OpenWork {
		covered = "all open work and the runs"
	}
	e.say("checked %s back to %s; for older runs, use leasehold doctor --all, or --cursor %[2]s", covered, w.From)
}
