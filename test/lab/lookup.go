package lab

import (
	"time"

	"github.com/leasehold/leasehold/internal/db/dbquery"
)

// FindNothing stands in for a reconciler after a loss. It reports each due lookup of a tool as absent.
func (w *World) FindNothing(tool string) {
	w.T.Helper()
	reconciler := w.Open("reconciler", nil)
	lookups := dbquery.Lookups{Pool: reconciler.Pool()}
	taken, err := lookups.Take(w.Ctx, map[string]int{tool: 100}, time.Minute)
	if err != nil {
		w.T.Fatal(err)
	}
	for _, l := range taken {
		if err := lookups.Record(w.Ctx, l, dbquery.LookupOutcome{Kind: "absent", Conclusive: true}); err != nil {
			w.T.Fatal(err)
		}
	}
}
