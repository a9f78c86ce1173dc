//go:build suite

package operator_test

import (
	"fmt"
	"net/http"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/leasehold/leasehold/internal/failover/inputlog"
	"github.com/leasehold/leasehold/test/property/operator/internal/script"
)

// acceptedSQL lists what clients and operators have given to the console: root tasks, signals, approvals, denials and
// cancellations. Each line is like one of describeRecord. A family sends its own lost signals again, so they are not listed.
const acceptedSQL = `SELECT coalesce(string_agg(line, E'\n'), '') FROM (
  SELECT 'submission ' || a.task_id || ' ' || a.run_id FROM leasehold.audit_log a WHERE a.action = 'create' AND a.actor IN ('ann', 'client', 'client (submitter)')
  UNION ALL SELECT 'signal ' || e.task_id || ' ' || (extract(epoch FROM e.created_at) * 1e6)::bigint
  FROM leasehold.run_events e WHERE NOT starts_with(e.sender, 'task ')
  UNION ALL SELECT 'decision ' || coalesce(a.operation_id, a.run_id::text) || ' ' || (extract(epoch FROM a.created_at) * 1e6)::bigint
  FROM leasehold.audit_log a WHERE a.action IN ('approve', 'deny', 'cancel') AND a.actor IN ('ann', 'client', 'client (submitter)')
) accepted(line)`

func describeRecord(r inputlog.Record) string {
	switch {
	case r.Kind == "submission":
		return fmt.Sprint("submission ", r.Task, " ", r.Run)
	case r.Kind == "signal":
		return fmt.Sprint("signal ", r.Task, " ", r.At.UnixMicro())
	case r.Operation != "":
		return fmt.Sprint("decision ", r.Operation, " ", r.At.UnixMicro())
	}
	return fmt.Sprint("decision ", r.Run, " ", r.At.UnixMicro())
}

func (t *trial) acceptedByConsole() []string {
	return strings.FieldsFunc(t.Text(acceptedSQL), func(r rune) bool { return r == '\n' })
}

// loss has the lines of acceptedSQL that a restore has discarded and kept.
type loss struct{ discarded, kept []string }

// loadAndCompare restores a backup, and notes what that loses.
func (t *trial) loadAndCompare(b backup) {
	before := t.acceptedByConsole()
	t.load(b)
	kept := t.acceptedByConsole()
	t.loss = loss{filter(before, func(line string) bool { return !slices.Contains(kept, line) }), kept}
}

func (t *trial) listLostInputs() inputlog.Report {
	return fromJSON[inputlog.Report](t.must("failover inputs", t.File(strings.Join(t.console.Log(), "\n"))))
}

// checkLostInputs compares the lists of "failover inputs" with what the last restore has really lost. It needs the whole log,
// so it skips a trial that replaces the console.
func (t *trial) checkLostInputs() {
	if t.newConfig != "" || t.strayConfig != "" {
		return
	}
	report := t.listLostInputs()
	var listed []string
	for _, r := range slices.Concat(report.Repeat, report.Never, report.LostTasks) {
		listed = append(listed, describeRecord(r))
	}
	missing := filter(t.loss.discarded, func(line string) bool { return !slices.Contains(listed, line) })
	survivors := filter(t.loss.kept, func(line string) bool { return slices.Contains(listed, line) })
	if len(missing) > 0 || len(survivors) > 0 || len(report.CannotTell) > 0 {
		t.test.Errorf("failover inputs omits %q, and lists the survivors %q: %s", missing, survivors, toJSON(report))
	}
	t.test.Logf("failover inputs: %d to repeat, %d never, %d lost tasks", len(report.Repeat), len(report.Never), len(report.LostTasks))
}

// Clients credit accounts with signals that have no key, and place orders, while the backup is taken. No tool has a key or a lookup.
func TestRepeatingTheListedInputsRepeatsNoEffect(t *testing.T) {
	t.Parallel()
	const accounts, credits = 4, 8
	loop := script.Step{ID: "s1", Kind: script.Loop, Tool: "mail", Times: credits}
	s := scenario{Advised: true, fixed: true, Jobs: map[string]job{"orders": {Kind: timedJob}}}
	for i := range accounts {
		s.Jobs[fmt.Sprint("job", i)] = job{Kind: timedJob, Steps: []script.Step{loop}}
	}
	tr := newTrial(t, s)
	signals := signalsOf([]script.Step{loop})
	var (
		clients sync.WaitGroup
		sent    atomic.Int32
	)
	post := func(route, body string) {
		if status, text := tr.try(http.MethodPost, "/api/v1/tasks"+route, tr.clientToken, body); status >= http.StatusMultipleChoices {
			t.Errorf("%s: %d %s", route, status, text)
		}
	}
	backedUp := make(chan struct{})
	for _, j := range tr.jobs[:accounts] {
		j.submit()
		clients.Go(func() {
			for i, data := range signals {
				if i == credits-2 {
					<-backedUp // so that some are lost
				}
				post("/"+j.name+"/signals", fmt.Sprintf(`{"name": %q, "data": %s}`, loop.ID, toJSON(data)))
				post("", fmt.Sprintf(`{"task_id": "order-%s-%d", "tenant": "orders", "workflow": %q, "input": {}}`, j.name, i, script.TimedName))
				sent.Add(1)
			}
		})
	}
	tr.Within(time.Minute, time.Millisecond, "the clients are under way", func() bool { return sent.Load() >= 2*accounts })
	tr.takeBackup()
	close(backedUp)
	clients.Wait()
	tr.Until("every credit is made", func() bool { return tr.countEffects() == accounts*credits })

	tr.loseHistory(false)
	tr.startRecovery()
	report := tr.listLostInputs()
	orders := tr.Number(`SELECT count(*) FROM leasehold.agent_tasks WHERE task_id LIKE 'order-%'`)
	if lost := len(report.LostTasks); lost < 2*accounts || lost+int(orders) != accounts*credits {
		t.Errorf("%d orders have survived, and %d are listed as lost", orders, lost)
	}
	for _, j := range tr.jobs[:accounts] {
		// The log has no data, so the operator takes the client's last ones. The second round is a mistake.
		lost := filter(report.Repeat, func(r inputlog.Record) bool { return string(r.Task) == j.name })
		for range 2 {
			for i, r := range lost {
				tr.must("run signal", j.name, r.Details["name"], "--accepted-at", r.At.Format(time.RFC3339Nano), "--data", toJSON(signals[credits-len(lost)+i]))
			}
		}
	}
	if left := tr.listLostInputs().Repeat; len(left) > 0 {
		t.Errorf("after the repeats, these are listed: %s", toJSON(left))
	}
	tr.finishRecovery()
	tr.awaitSuccess(accounts * credits)
	if stored := tr.Number(`SELECT count(*) FROM leasehold.run_events`); stored != accounts*credits {
		t.Errorf("%d signals are stored, want %d", stored, accounts*credits)
	}
}
