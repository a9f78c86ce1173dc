package main

import (
	"fmt"
	"io"
	"slices"
	"strings"
	"time"

	"github.com/jackc/pgx/v5"

	"github.com/leasehold/leasehold/pkg/protocol"
)

// style is an ANSI escape sequence.
type style string

const (
	plain   style = ""
	title   style = "\x1b[1;36m"
	fault   style = "\x1b[1;33m"
	refused style = "\x1b[1;31m"
	good    style = "\x1b[32m"
)

// timeline prints what happens, with the elapsed time.
type timeline struct {
	out     io.Writer
	color   bool
	began   time.Time
	printed map[event]bool
}

// event is an entry in Leasehold's journals or in the ledger of the payments service.
type event struct {
	Micros       int64 // Unix time
	Source, Text string
}

func (t *timeline) println(s style, line string) {
	if t.color && s != plain {
		line = string(s) + line + "\x1b[0m"
	}
	fmt.Fprintln(t.out, line)
}

func (t *timeline) heading(name string, explanation ...string) {
	t.println(title, "\n── "+name+" "+strings.Repeat("─", 72-len(name)))
	for _, line := range explanation {
		t.println(plain, "   "+line)
	}
}

func (t *timeline) say(source string, s style, format string, args ...any) {
	t.println(s, fmt.Sprintf("%6.1fs  %-10s %s", time.Since(t.began).Seconds(), source, fmt.Sprintf(format, args...)))
}

const eventsSQL = `
SELECT (extract(epoch FROM created_at) * 1e6)::bigint, 'worker',
       CASE WHEN previous_owner IS NULL THEN 'takes the run' ELSE 'TAKES OVER the run' END || ' with epoch ' || epoch
FROM leasehold.lease_journal WHERE run_id = $1 AND kind = 'acquire'
UNION ALL
SELECT (extract(epoch FROM j.created_at) * 1e6)::bigint, 'ledger', o.step_id || ': ' || j.to_status ||
       CASE j.kind WHEN 'claim'   THEN ', so it may be sent'
                   WHEN 'expire'  THEN ', because the claim expired and the request may have been sent'
                   WHEN 'resend'  THEN ', resent with the same key'
                   WHEN 'resolve' THEN ', determined by the reconciler' || coalesce(' (' || o.resolved_by || ')', '')
                   ELSE '' END
FROM leasehold.operation_journal j JOIN leasehold.tool_operations o USING (operation_id)
WHERE o.run_id = $1 AND j.entry = 0 AND (j.from_status <> j.to_status OR j.kind = 'resend')`

// follow prints the events of a run until done returns true.
func (d *demo) follow(run protocol.RunID, what string, done func() bool) {
	d.Within(30*time.Second, 50*time.Millisecond, what, func() bool {
		finished := done()
		for _, e := range d.events(run) {
			if !d.printed[e] {
				d.printed[e] = true
				d.say(e.Source, plain, "%s", e.Text)
			}
		}
		return finished
	})
}

func (d *demo) followUntilSucceeded(run protocol.RunID) {
	d.follow(run, "the run succeeds", func() bool { return d.Run(run).Status == "succeeded" })
	d.say("ledger", good, "the run succeeded")
}

// events returns all events of a run, oldest first.
func (d *demo) events(run protocol.RunID) []event {
	events := query[event](d, eventsSQL, run.String())
	for _, p := range d.payments.Ledger() {
		if id, err := protocol.ParseOperationID(protocol.OperationID(p.OperationID)); err == nil && id.RunID == run {
			text := "request received"
			if p.Kind == "effect" {
				text = "executed as " + p.EffectID
			}
			events = append(events, event{p.At.UnixMicro(), "payments", string(id.StepID) + ": " + text})
		}
	}
	slices.SortStableFunc(events, func(a, b event) int { return int(a.Micros - b.Micros) })
	return events
}

// query returns the rows of a query as structs.
func query[Row any](d *demo, sql string, args ...any) []Row {
	rows, _ := d.Probe.Query(d.Ctx, sql, args...) // CollectRows returns the error
	list, err := pgx.CollectRows(rows, pgx.RowToStructByPos[Row])
	if err != nil {
		d.T.Fatalf("read the ledger: %v", err)
	}
	return list
}
