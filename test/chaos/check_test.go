//go:build ci

package main

import (
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/leasehold/leasehold/pkg/protocol"
	"github.com/leasehold/leasehold/pkg/store"
	"github.com/leasehold/leasehold/test/chaos/remote"
)

const someRun = "01920000-0000-7000-8000-000000000001"

// consistent returns ledgers without a violation.
func consistent() (snapshot, map[string]remote.Record, *workload) {
	id, err := protocol.ParseRunID(someRun)
	if err != nil {
		panic(err)
	}
	a := snapshot{
		Operations: []operation{
			{ID: "done", Tool: "keyed", Status: "succeeded"},
			{ID: "refused", Tool: "plain", Status: "failed_final"},
			{ID: "unsent", Tool: "plain", Status: "cancelled"},
		},
		Runs:  map[string]string{someRun: "cancelled"},
		Tasks: map[string]bool{"task": true},
	}
	records := map[string]remote.Record{
		"done":    {Endpoint: remote.Keyed, Arrivals: 2, Effects: 1},
		"refused": {Endpoint: remote.Plain, Refusals: 3},
		"asked":   {Endpoint: remote.Queryable}, // only queried
	}
	return a, records, &workload{
		created: map[protocol.TaskID]bool{"task": true, "unanswered": false}, cancelled: map[protocol.RunID]struct{}{id: {}},
	}
}

func TestCheckLedgersAcceptsConsistentLedgers(t *testing.T) {
	t.Parallel()
	if got := checkLedgers(consistent()); len(got) > 0 {
		t.Errorf("%+v", got)
	}
}

func TestCheckLedgersFindsEachViolation(t *testing.T) {
	t.Parallel()
	for name, tc := range map[string]struct {
		plant func(*snapshot, map[string]remote.Record, *workload)
		want  string
	}{
		"two effects": {func(_ *snapshot, r map[string]remote.Record, _ *workload) {
			r["done"] = remote.Record{Endpoint: remote.Keyed, Arrivals: 2, Effects: 2}
		}, duplicate},
		"a second request to a tool that cannot recognise it": {func(_ *snapshot, r map[string]remote.Record, _ *workload) {
			r["refused"] = remote.Record{Endpoint: remote.Plain, Arrivals: 2}
		}, duplicate},
		"a success without an effect": {func(_ *snapshot, r map[string]remote.Record, _ *workload) { delete(r, "done") }, lost},
		"an effect that no row speaks of": {func(_ *snapshot, r map[string]remote.Record, _ *workload) {
			r["stray"] = remote.Record{Endpoint: remote.Keyed, Arrivals: 1, Effects: 1}
		}, lost},
		"an effect that failed here": {func(_ *snapshot, r map[string]remote.Record, _ *workload) {
			r["refused"] = remote.Record{Endpoint: remote.Plain, Arrivals: 1, Effects: 1}
		}, falseFailure},
		"a cancelled operation that was sent": {func(_ *snapshot, r map[string]remote.Record, _ *workload) {
			r["unsent"] = remote.Record{Endpoint: remote.Plain, Refusals: 1}
		}, illegal},
		"a request that changed": {func(_ *snapshot, r map[string]remote.Record, _ *workload) {
			r["done"] = remote.Record{Endpoint: remote.Keyed, Arrivals: 2, Effects: 1, Altered: true}
		}, illegal},
		"an unresolved operation": {func(a *snapshot, _ map[string]remote.Record, _ *workload) {
			a.Operations[0].Status = "unknown"
		}, unsettled},
		"a run that still runs": {func(a *snapshot, _ map[string]remote.Record, w *workload) {
			a.Runs[someRun] = "running"
			clear(w.cancelled)
		}, unsettled},
		"an acknowledged task that is gone": {func(a *snapshot, _ map[string]remote.Record, _ *workload) { clear(a.Tasks) }, lost},
		"an acknowledged cancellation that is gone": {func(a *snapshot, _ map[string]remote.Record, _ *workload) {
			a.Runs[someRun] = "succeeded"
		}, lost},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			a, records, load := consistent()
			tc.plant(&a, records, load)
			got := checkLedgers(a, records, load)
			if !slices.ContainsFunc(got, func(b violation) bool { return b.What == tc.want }) {
				t.Errorf("got %+v, want %q", got, tc.want)
			}
		})
	}
}

func TestIllegalStatesSkipsTimestampChecksAfterClockJump(t *testing.T) {
	t.Parallel()
	rows := []store.FindingRow{{Subject: "x", Detail: "y"}}
	findings := []store.Finding{
		{DoctorCheck: store.DoctorCheck{Code: "gap", Severity: store.SeverityError}, Rows: rows},
		{DoctorCheck: store.DoctorCheck{Code: "order", Severity: store.SeverityError, ByClock: true}, Rows: rows},
		{DoctorCheck: store.DoctorCheck{Code: "late", Severity: store.SeverityWarning}, Rows: rows},
	}
	if got := illegalStates(findings, false); len(got) != 2 {
		t.Errorf("with an even clock: %+v", got)
	}
	if got := illegalStates(findings, true); len(got) != 1 || !strings.HasPrefix(got[0].Detail, "gap") {
		t.Errorf("with a clock that was stepped: %+v", got)
	}
}

func TestShortestRunFailsWithoutArchivingAndPurging(t *testing.T) {
	t.Parallel()
	var f figures
	f.floors()
	for _, want := range []string{"runs archived: 0 of at least 1", "runs purged: 0 of at least 1"} {
		if !slices.Contains(f.TooLittle, want) {
			t.Errorf("%q is not in %v", want, f.TooLittle)
		}
	}
}

func TestRunWithTooFewFaultsFails(t *testing.T) {
	t.Parallel()
	f := figures{Duration: time.Minute}
	f.floors()
	if f.passed() || len(f.TooLittle) < len(paces) {
		t.Errorf("%v", f.TooLittle)
	}
}
