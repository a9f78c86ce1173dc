package store_test

import (
	"regexp"
	"strconv"
	"testing"

	"github.com/leasehold/leasehold/pkg/store"
)

// JIT compilation of a list takes about a second, and its execution a few milliseconds.
func TestRunListsStayBelowTheJITThreshold(t *testing.T) {
	t.Parallel()
	b := setup(t)
	b.queue(300)
	b.asSuperuser(`ANALYZE`)
	var sent seen
	auditor := b.open("auditor", func(c *store.Config) { c.Tracer = &sent })
	check := func(err error) {
		t.Helper()
		last := sent.list[len(sent.list)-1]
		top := b.column("EXPLAIN "+last.SQL, last.Args...)[0]
		cost, _ := strconv.ParseFloat(regexp.MustCompile(`\.\.([\d.]+)`).FindStringSubmatch(top)[1], 64)
		if err != nil || cost >= 100_000 { // the default of jit_above_cost
			t.Errorf("%v: %s", err, top)
		}
	}
	_, err := auditor.BrowseRuns(b.ctx, store.RunQuery{Limit: 200})
	check(err)
	_, err = auditor.ListRuns(b.ctx, store.RunFilter{}, store.Page{Limit: 200})
	check(err)
}

func TestGetRunReadsOneRunUnderAGenericPlan(t *testing.T) {
	t.Parallel()
	b := setup(t)
	run := b.task(nil)
	b.queue(1000)
	b.asSuperuser(`ANALYZE`)
	b.asSuperuser(`DO $$ BEGIN EXECUTE format('ALTER DATABASE %I SET plan_cache_mode = force_generic_plan', current_database()); END $$`)
	var e explained
	if _, err := e.open(b).GetRun(b.ctx, run); err != nil {
		t.Fatal(err)
	}
	e.read(t, 1)
}
