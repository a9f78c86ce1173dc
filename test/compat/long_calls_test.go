//go:build compat

package compat_test

import (
	"encoding/json"
	"fmt"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/leasehold/leasehold/pkg/protocol"
	"github.com/leasehold/leasehold/pkg/store"
	"github.com/leasehold/leasehold/test/lab"
)

// fleetSide is the released or the new processes of a fleet, with their own settings of the same tools.
// Both have the claims of five seconds in lab.BaseSettings.
type fleetSide struct {
	version

	name                  string
	timeout, capabilities string
	// work is how long the service takes for a request from this side.
	work time.Duration
}

// route names the sides that handle a call. Each pair of a dispatcher and a reconciler has its own tool, such as "old-new".
type route struct{ worker, dispatcher, reconciler string }

// The ways in which the service treats a call. Each is also the call's step id.
const (
	// slowCall responds after its work.
	slowCall = "slow"
	// cutCall loses its connection at once, and has its effect after its work.
	cutCall = "cut"
	// droppedCall loses its first request, which has no effect.
	droppedCall = "dropped"
)

func TestReleasedProcessesWorkBesideLongCallsAndAttempts(t *testing.T) {
	t.Parallel()
	forEachReleaseSince(t, 6, testReleasedProcessesWorkBesideLongCallsAndAttempts)
}

func testReleasedProcessesWorkBesideLongCallsAndAttempts(t *testing.T, release *tree) {
	s := newSite(t, release, "")
	s.new.migrate()
	// By the old settings, an absence is proof after eight seconds. A new sender's effect comes later.
	sides := map[string]fleetSide{
		"old": {s.old, "old", "2s", "max_request: 2s", time.Second},
		"new": {s.new, "new", "16s", "max_request: 16s, attempts: 3", 12 * time.Second},
	}
	misbehave(s.tool, sides)
	allTools := []string{"old-old", "old-new", "new-old", "new-new"}

	// The workers run one after the other, because a call stores the settings of the one that registers it.
	calls := map[protocol.OperationID]route{}
	for _, side := range sides {
		worker := side.startWithTools("worker", s.tool, allTools...)
		for _, tool := range allTools {
			dispatcher, reconciler, _ := strings.Cut(tool, "-")
			for _, step := range []string{slowCall, cutCall, droppedCall} {
				run := s.new.Submit(store.NewTask{Input: lab.Plan(lab.Step{ID: step, Tool: tool})})
				calls[lab.OpID(run, step)] = route{side.name, dispatcher, reconciler}
			}
		}
		s.new.poll("the calls are registered", func() bool {
			return s.new.Number(`SELECT count(*) FROM leasehold.tool_operations`) == int64(len(calls))
		})
		stop(t, worker)
	}
	for name, side := range sides {
		side.startWithTools("worker", s.tool, allTools...)
		side.startWithTools("reconciler", s.tool, "old-"+name, "new-"+name)
	}
	for name, side := range sides {
		side.startWithTools("dispatcher", s.tool, name+"-old", name+"-new")
	}
	s.new.poll("all runs have ended", func() bool {
		return s.new.Number(`SELECT count(*) FROM leasehold.agent_runs WHERE finished_at IS NULL`) == 0
	})

	for id, r := range calls {
		s.checkRoutedCall(t, id, r)
	}
	s.new.cli("doctor", "--ledger")
	if release.protocol(t) >= 6 {
		s.old.cli("doctor", "--ledger")
	} else {
		s.old.checkDoctorExcept("resend-not-allowed", "failure-without-fact")
	}
}

// checkDoctorExcept expects no errors in the ledger but those with the given codes. The doctor of 52cfb18e
// knows neither resends under attempts nor the send window that a long call records, and reports both.
func (v version) checkDoctorExcept(codes ...string) {
	v.t.Helper()
	result := v.Leasehold(append(v.AsOperator(), "LEASEHOLD_CONFIG="+v.config), "doctor", "--ledger")
	found := regexp.MustCompile(`(?m)^error (\S+): .*`).FindAllStringSubmatch(result.Errors, -1)
	if len(found) == 0 {
		result.Must(v.t)
	}
	for _, match := range found {
		if !slices.Contains(codes, match[1]) {
			v.t.Errorf("the doctor of %s reports: %s", v.tree.name, match[0])
		}
	}
}

func (f fleetSide) startWithTools(role string, remote *lab.Tool, tools ...string) *lab.Process {
	const entry = `
- name: %[1]s
  kind: http
  slots: 20
  config:
    url: %[2]s/effects
    query: {url: '%[2]s/effects'}
    timeout: %[3]s
    connect_timeout: 500ms
    headers: [{name: X-Client, value_env: LAB_CLIENT}]
    capabilities: {class: operation_query, absence_is_proof: true, settle: 1s, %[4]s}`
	var entries strings.Builder
	for _, tool := range tools {
		fmt.Fprintf(&entries, entry, tool, remote.URL, f.timeout, f.capabilities)
	}
	return f.Start("leasehold", f.As(role), lab.Named(f.name+" "+role), lab.OwnTools(entries.String())).Ready()
}

// misbehave has the service treat each call as its step id says.
func misbehave(remote *lab.Tool, sides map[string]fleetSide) {
	remote.Change(func(f *lab.Tool) {
		f.Arrived = func(a *lab.Arrival) {
			sender, _, _ := strings.Cut(a.Client, " ")
			switch {
			case a.Step == slowCall:
				a.Delay(sides[sender].work)
			case a.Step == cutCall:
				time.AfterFunc(sides[sender].work, func() { remote.AddEffect(a.Op, json.RawMessage(`{"state": "done"}`)) })
				a.Drop()
			case a.N == 1:
				a.Drop()
			}
		}
	})
}

func (s site) checkRoutedCall(t *testing.T, id protocol.OperationID, r route) {
	t.Helper()
	type ending struct {
		status            string
		requests, effects int
	}
	parts, err := protocol.ParseOperationID(id)
	check(t, err)
	var want ending
	switch {
	case parts.StepID != droppedCall:
		want = ending{"succeeded", 1, 1}
	case r.worker == "new" && r.reconciler == "new": // one stores attempts, and the other acts on them
		want = ending{"succeeded", 2, 1}
	default:
		want = ending{"failed_final", 1, 0}
	}
	if got := (ending{s.new.Op(id).Status, s.tool.Arrivals(id), s.tool.Effects(id)}); got != want {
		t.Errorf("the %s call by %+v ended as %+v, want %+v", parts.StepID, r, got, want)
	}
}

// The service works on three calls throughout the upgrade, and for longer than an ordinary claim. A lookup finds
// nothing meanwhile, so a reconciler that took that as proof would send them again.
func TestLongCallsFinishAfterTheUpgrade(t *testing.T) {
	t.Parallel()
	forEachReleaseSinceProtocol(t, 6, testLongCallsFinishAfterTheUpgrade)
}

func testLongCallsFinishAfterTheUpgrade(t *testing.T, release *tree) {
	s := newSite(t, release, "")
	old := fleetSide{version: s.old, name: "old", timeout: "30s", capabilities: "attempts: 3"}
	now := old
	now.version, now.name = s.new, "new"
	finish := make(chan struct{})
	s.tool.Change(func(f *lab.Tool) {
		f.Arrived = func(a *lab.Arrival) {
			if a.Step == cutCall {
				a.Drop()
			}
			a.Wait(finish)
		}
	})

	// Each call has its own tool and dispatcher.
	names := []string{"drained", "killed", cutCall}
	worker := old.startWithTools("worker", s.tool, names...)
	dispatchers, runs := map[string]*lab.Process{}, map[string]protocol.RunID{}
	for _, name := range names {
		dispatchers[name] = old.startWithTools("dispatcher", s.tool, name)
	}
	for _, name := range names {
		runs[name] = old.createPlanFor(name)
	}
	old.poll("the calls have arrived", func() bool { return len(s.tool.All()) == len(names) })
	pastOrdinaryClaims := time.Now().Add(8 * time.Second)
	cut := lab.OpID(runs[cutCall], cutCall)
	old.UntilOp(cut, protocol.OperationUnknown)
	dispatchers["drained"].Terminate()
	dispatchers["killed"].Kill()
	stop(t, worker, dispatchers[cutCall])

	now.migrate()
	for _, role := range []string{"reconciler", "dispatcher", "worker"} {
		now.startWithTools(role, s.tool, names...)
	}
	now.poll("a lookup has found nothing, and ordinary claims are over", func() bool {
		return s.tool.Queries(cut) > 0 && time.Now().After(pastOrdinaryClaims)
	})
	if op := now.Op(lab.OpID(runs["drained"], "drained")); op.Status != string(protocol.OperationDispatching) {
		t.Errorf("the draining dispatcher has lost its call: %+v", op)
	}
	close(finish)
	s.tool.AddEffect(cut, json.RawMessage(`{"state": "done"}`))

	if code := dispatchers["drained"].Wait(); code != 0 {
		t.Errorf("the draining dispatcher exited with %d", code)
	}
	for _, name := range names {
		if outcome := now.awaitOutcome(protocol.TaskID(name)); !strings.HasPrefix(outcome, "succeeded") {
			t.Errorf("task %s: %s", name, outcome)
		}
	}
	s.checkOneEffectPerTask(t)
	now.cli("doctor", "--ledger")
	old.cli("doctor", "--ledger")
}

// createPlanFor creates a plan that calls a tool outside siteConfig. The task, the step and the intent have the tool's name.
func (v version) createPlanFor(tool string) protocol.RunID {
	v.t.Helper()
	task := fmt.Sprintf(`{task_id: %[1]s, workflow: plan, input: {steps: [{id: %[1]s, tool: %[1]s, request: {task: %[1]s}}]}}`, tool)
	v.Leasehold(v.AsOperator(), "task", "create", "-f", v.File(task)).Must(v.t)
	return v.ActiveRun(protocol.TaskID(tool))
}
