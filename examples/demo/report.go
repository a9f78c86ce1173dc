package main

import (
	"encoding/json"
	"fmt"
	"text/tabwriter"
)

// summary is the last line of the output.
type summary struct {
	Demo       string `json:"demo"`
	Runs       int    `json:"runs"`
	Succeeded  int    `json:"succeeded"`
	Cancelled  int    `json:"cancelled"`
	Effects    int    `json:"effects"`
	Duplicates int    `json:"duplicates"`
	Lost       int    `json:"lost"`
	Unknown    int    `json:"unknown_for_a_person"`
	Stale      int    `json:"stale_writes_rejected"`
	Takeovers  int    `json:"takeovers"`
}

type runRow struct {
	ID, Task, Status string
	Takeovers        int
	Operations       string // counts by status, such as "2 succeeded, 1 unknown"
}

const runsSQL = `
SELECT run_id::text, task_id, status,
       (SELECT count(previous_owner) FROM leasehold.lease_journal l WHERE l.run_id = r.run_id),
       (SELECT string_agg(n || ' ' || status, ', ' ORDER BY status)
        FROM (SELECT status, count(*) AS n FROM leasehold.tool_operations o WHERE o.run_id = r.run_id GROUP BY 1) s)
FROM leasehold.agent_runs r ORDER BY created_at`

// compareLedgers checks Leasehold's ledger against the payments service's, and prints the summary.
// failure returns the failures so far, including those of the scenarios.
func (d *demo) compareLedgers(failure func() error) {
	d.heading("The two ledgers, side by side",
		"Leasehold's operations are on the left, and the payments service's own records on the right.")
	s := summary{Demo: "failed", Stale: d.staleWrites}
	d.printRuns(&s)
	d.checkOperations(&s)
	// The doctor checks the journals, for example that no former owner wrote after a takeover.
	if doctor := d.Leasehold(d.AsOperator(), "doctor", "--ledger"); doctor.Code != 0 {
		d.T.Errorf("leasehold doctor:\n%s%s", doctor.Out, doctor.Errors)
	}
	if failure() == nil {
		s.Demo = "ok"
		d.println(good, "\nNo effect was duplicated or lost. One unknown operation awaits manual review.\n")
	}
	if err := json.NewEncoder(d.out).Encode(s); err != nil {
		d.T.Fatal(err)
	}
}

func (d *demo) printRuns(s *summary) {
	entries := map[string]int{}
	for _, p := range d.payments.Ledger() {
		entries[p.RunID+p.Kind]++
	}
	table := tabwriter.NewWriter(d.out, 0, 0, 2, ' ', 0)
	fmt.Fprintln(table, "\n   TASK\tRUN\tOPERATIONS\tREMOTE SERVICE")
	for _, r := range query[runRow](d, runsSQL) {
		fmt.Fprintf(table, "   %s\t%s\t%s\t%d effects of %d requests\n",
			r.Task, r.Status, r.Operations, entries[r.ID+"effect"], entries[r.ID+"arrival"])
		s.Runs++
		s.Takeovers += r.Takeovers
		switch r.Status {
		case "succeeded":
			s.Succeeded++
		case "cancelled":
			s.Cancelled++
		}
	}
	if err := table.Flush(); err != nil {
		d.T.Fatal(err)
	}
}

// checkOperations requires one effect for each succeeded operation, at most one for an operation
// in manual review, and no other effects.
func (d *demo) checkOperations(s *summary) {
	effects := map[string]int{}
	for _, p := range d.payments.Ledger() {
		if p.Kind == "effect" {
			effects[p.OperationID]++
			s.Effects++
		}
	}
	type operation struct {
		ID, Status string
		InReview   bool
	}
	for _, op := range query[operation](d, `SELECT operation_id, status, attention IS NOT NULL FROM leasehold.tool_operations`) {
		n := effects[op.ID]
		delete(effects, op.ID)
		switch {
		case n > 1:
			s.Duplicates += n - 1
			d.T.Errorf("%s was executed %d times", op.ID, n)
		case op.Status == "unknown" && op.InReview:
			s.Unknown++
		case op.Status == "succeeded" && n == 1, op.Status == "cancelled" && n == 0:
		default:
			s.Lost++
			d.T.Errorf("%s is %s, but the service has %d effects", op.ID, op.Status, n)
		}
	}
	for id := range effects {
		s.Lost++
		d.T.Errorf("the service executed %q, which is not in the ledger", id)
	}
}
