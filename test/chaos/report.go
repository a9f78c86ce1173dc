package main

import (
	"encoding/json"
	"fmt"
	"io"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"time"

	"github.com/leasehold/leasehold/test/chaos/remote"
)

// figures is the report of one chaos run.
type figures struct {
	Seed       uint64         `json:"seed"`
	Duration   time.Duration  `json:"duration_ns"`
	PostgreSQL string         `json:"postgresql"`
	Processes  map[string]int `json:"processes"`

	Injected map[kind]int         `json:"injected"`
	Remote   map[remote.Fault]int `json:"remote_faults"`
	Cut      int                  `json:"replies_cut"`

	Tasks     int `json:"tasks"`
	Runs      int `json:"runs"`
	Succeeded int `json:"runs_succeeded"`
	Failed    int `json:"runs_failed"`
	Cancelled int `json:"runs_cancelled"`
	Retried   int `json:"tasks_retried"`
	Blocked   int `json:"runs_blocked"`
	Children  int `json:"children"`
	Agents    int `json:"agents"`

	Operations    int `json:"operations"`
	Claims        int `json:"claims"`
	Resent        int `json:"resent"`
	Stopped       int `json:"repeats_stopped"`
	Arrivals      int `json:"arrivals"`
	Effects       int `json:"effects"`
	Unknown       int `json:"doubts"`
	Converged     int `json:"doubts_converged"`
	Found         int `json:"doubts_found_done"`
	ByOperator    int `json:"decided_by_person"`
	LateResponses int `json:"late_answers"`
	Takeovers     int `json:"takeovers"`
	StaleWrites   int `json:"stale_writes_refused"`
	StaleResults  int `json:"stale_results_refused"`
	Restarts      int `json:"processes_ended_by_themselves"`

	Archived        int `json:"runs_archived"`
	Purged          int `json:"runs_purged"`
	Erased          int `json:"runs_erased"`
	Resubmitted     int `json:"purged_tasks_resubmitted"`
	StoppedByPurged int `json:"repeats_of_purged_stopped"`

	Mixed mixedFigures `json:"mixed_tools"`

	Duplicates    int `json:"duplicates"`
	Lost          int `json:"lost"`
	FalseFailures int `json:"false_failures"`
	Illegal       int `json:"illegal"`
	Unsettled     int `json:"unsettled"`

	Takeover   [2]time.Duration `json:"takeover_p50_p99_ns"`
	Converge   [2]time.Duration `json:"converge_p50_p99_ns"`
	SettleTime time.Duration    `json:"settled_after_ns"`

	Violations []violation `json:"breaches"`
	TooLittle  []string    `json:"too_little"`
}

// add fills in the figures that come from the two ledgers.
func (f *figures) add(a snapshot, records map[string]remote.Record, steps []period, violations []violation) {
	for _, status := range a.Runs {
		f.Runs++
		switch status {
		case "succeeded":
			f.Succeeded++
		case "failed":
			f.Failed++
		case "cancelled":
			f.Cancelled++
		}
	}
	f.Operations, f.Claims, f.Resent, f.LateResponses = len(a.Operations), a.Granted, a.Resent, a.Late
	f.Blocked, f.Stopped, f.StoppedByPurged = a.Blocked, a.Stopped, a.StoppedByPurged
	for _, o := range a.Operations {
		if o.UnknownAt == nil {
			continue
		}
		f.Unknown++
		switch {
		case o.ResolvedBy != nil && *o.ResolvedBy == "operator":
			f.ByOperator++
		case o.Settled != nil:
			f.Converged++
			if o.Status == "succeeded" {
				f.Found++
			}
		}
	}
	for _, r := range records {
		f.Arrivals += r.Arrivals + r.Refusals
		f.Effects += r.Effects
	}
	f.Takeovers = len(a.Takeovers)
	took, converged := a.takeoverTimes(steps), a.convergence(steps)
	f.Takeover = [2]time.Duration{took.at(50), took.at(99)}
	f.Converge = [2]time.Duration{converged.at(50), converged.at(99)}
	f.Violations = violations
	for _, b := range violations {
		switch b.What {
		case duplicate:
			f.Duplicates++
		case lost:
			f.Lost++
		case falseFailure:
			f.FalseFailures++
		case illegal:
			f.Illegal++
		case unsettled:
			f.Unsettled++
		}
	}
}

// floors checks that the run exercised enough to be meaningful. The minimums are per minute.
func (f *figures) floors() {
	per := func(n int) int { return int(float64(n) * f.Duration.Minutes()) }
	for _, floor := range []struct {
		name      string
		got, want int
	}{
		{"operations", f.Operations, per(200)},
		{"effects", f.Effects, per(150)},
		{"runs succeeded", f.Succeeded, per(40)},
		{"runs cancelled", f.Cancelled, per(10)},
		{"tasks retried", f.Retried, per(5)},
		{"runs blocked by a deploy", f.Blocked, per(1)},
		{"children", f.Children, per(10)},
		{"agents succeeded", f.Agents, per(3)},
		{"repeats stopped", f.Stopped - f.StoppedByPurged, per(10)},
		{"runs archived", f.Archived, max(per(20), 1)},
		{"runs purged", f.Purged, max(per(20), 1)},
		{"runs erased", f.Erased, per(5)},
		{"purged tasks resubmitted", f.Resubmitted, per(5)},
		{"repeats of purged operations stopped", f.StoppedByPurged, per(2)},
		{"takeovers", f.Takeovers, per(10)},
		{"unknown operations found to have succeeded", f.Found, per(20)},
		{"operations sent again", f.Resent, per(5)},
		{"calls longer than claim_ttl", f.Mixed.Long, per(4)},
		{"effects later than the stored max_request allows", f.Mixed.Underestimated, per(1)},
		{"calls resent after a proven absence", f.Mixed.Resent, per(2)},
		{"calls that used all their attempts", f.Mixed.Exhausted, per(1) / 2},
		{"late responses", f.LateResponses, per(1) / 2},
		{"operator decisions", f.ByOperator, per(5)},
		{"stale writes refused", f.StaleWrites, per(2)},
		{"replies cut after their commit", f.Cut, per(10)},
	} {
		if floor.got < floor.want {
			f.TooLittle = append(f.TooLittle, fmt.Sprintf("%s: %d of at least %d", floor.name, floor.got, floor.want))
		}
	}
	for _, p := range paces {
		if f.Injected[p.kind] == 0 {
			f.TooLittle = append(f.TooLittle, "no "+string(p.kind))
		}
	}
	if f.Duration >= time.Minute {
		for _, e := range remote.Endpoints() {
			for _, fault := range remote.Faults(e) {
				if f.Remote[fault] == 0 && !slices.Contains(f.TooLittle, "no "+string(fault)) {
					f.TooLittle = append(f.TooLittle, "no "+string(fault))
				}
			}
		}
	}
}

// passed reports whether the run met its floors without a violation.
func (f *figures) passed() bool { return len(f.Violations) == 0 && len(f.TooLittle) == 0 }

// print writes the report as a table.
func (f *figures) print(w io.Writer) {
	row := func(name, format string, args ...any) {
		_, _ = fmt.Fprintf(w, "  %-34s %s\n", name, fmt.Sprintf(format, args...))
	}
	_, _ = fmt.Fprintf(w, "\nchaos: seed %d, %s, PostgreSQL %s, processes %v\n\ninjected\n", f.Seed, f.Duration, f.PostgreSQL, f.Processes)
	for _, p := range paces {
		if p.kind != armRemote {
			row(string(p.kind), "%d", f.Injected[p.kind])
		}
	}
	row("replies really cut", "%d", f.Cut)
	for _, fault := range slices.Sorted(maps.Keys(f.Remote)) {
		row("remote: "+string(fault), "%d", f.Remote[fault])
	}
	_, _ = fmt.Fprintln(w, "\ndone")
	row("tasks, runs", "%d, %d (%d succeeded, %d failed, %d cancelled; %d retried)",
		f.Tasks, f.Runs, f.Succeeded, f.Failed, f.Cancelled, f.Retried)
	row("operations", "%d (%d claims, %d sent again, %d stopped as repeats)", f.Operations, f.Claims, f.Resent, f.Stopped)
	row("runs archived, purged, erased", "%d, %d, %d", f.Archived, f.Purged, f.Erased)
	row("purged work asked for again", "%d tasks resubmitted, %d repeats stopped", f.Resubmitted, f.StoppedByPurged)
	row("remote", "%d requests, %d effects", f.Arrivals, f.Effects)
	row("unknown operations", "%d (%d converged, %d of them done; %d decided by an operator)", f.Unknown, f.Converged, f.Found, f.ByOperator)
	row("calls longer than claim_ttl", "%d (%d later than the stored max_request allows)", f.Mixed.Long, f.Mixed.Underestimated)
	row("resent after a proven absence", "%d succeeded, %d used all their attempts", f.Mixed.Resent, f.Mixed.Exhausted)
	row("takeovers", "%d, p50 %s, p99 %s after the lease ended", f.Takeovers, short(f.Takeover[0]), short(f.Takeover[1]))
	row("time to converge", "p50 %s, p99 %s", short(f.Converge[0]), short(f.Converge[1]))
	row("settled after the last fault", "%s", short(f.SettleTime))
	row("stale writes refused", "%d", f.StaleWrites)
	row("late responses", "%d kept as evidence (%d seen by their dispatcher)", f.LateResponses, f.StaleResults)
	row("processes that gave up themselves", "%d", f.Restarts)
	_, _ = fmt.Fprintln(w, "\nverdict")
	row("duplicates", "%d", f.Duplicates)
	row("lost", "%d", f.Lost)
	row("false failures", "%d", f.FalseFailures)
	row("illegal states", "%d", f.Illegal)
	row("not settled", "%d", f.Unsettled)
	for i, b := range f.Violations {
		if i == 40 {
			_, _ = fmt.Fprintf(w, "  … and %d more\n", len(f.Violations)-i)
			break
		}
		_, _ = fmt.Fprintf(w, "  BROKEN %s: %s: %s\n", b.What, b.Subject, b.Detail)
	}
	for _, l := range f.TooLittle {
		_, _ = fmt.Fprintf(w, "  TOO LITTLE %s\n", l)
	}
}

func short(d time.Duration) string { return d.Round(10 * time.Millisecond).String() }

// save writes the figures as JSON.
func (f *figures) save(folder string) error {
	b, err := json.MarshalIndent(f, "", "  ")
	if err != nil {
		return err
	}
	return os.WriteFile(filepath.Join(folder, "figures.json"), append(b, '\n'), 0o600)
}
