//go:build release

package load_test

import (
	"fmt"
	"net/http"
	"strings"
	"testing"

	"github.com/leasehold/leasehold/pkg/protocol"
	"github.com/leasehold/leasehold/pkg/store"
)

func TestPauseUnderLoadStopsCallsAndLosesNone(t *testing.T) {
	t.Parallel()
	for _, noun := range []string{"tool", "queue"} {
		t.Run(noun, func(t *testing.T) {
			t.Parallel()
			s := startTraffic(t, obstacle{})
			s.command(noun + " pause affected")
			paused := s.now()
			s.awaitCalls(bystander, 40)
			for _, task := range s.tasks(`t.tenant_id = 'affected' AND t.created_at > '` + paused + `'`) {
				if s.calls(task) > 0 {
					t.Fatalf("%s was sent during the pause", task)
				}
			}
			s.command(noun + " resume affected")
			s.awaitCalls(affected, 50)
			s.stop()
			s.expect(s.tasks("true"), fate{"succeeded", 1})
		})
	}
}

func TestClosedGateUnderLoadStopsCallsAndLosesNone(t *testing.T) {
	t.Parallel()
	stopsAllCalls(t, "failover close", "failover open")
}

func TestMissingStandbyUnderLoadStopsCallsAndLosesNone(t *testing.T) {
	t.Parallel()
	stopsAllCalls(t, "failover durability synchronous", "failover durability asynchronous")
}

func stopsAllCalls(t *testing.T, stop, resume string) {
	s := startTraffic(t, obstacle{})
	s.command(stop)
	// A claim that had entered the gate may still commit.
	stopped := s.now()
	s.until("earlier transactions have ended", func() bool {
		return s.Number(`SELECT count(*) FROM pg_stat_activity WHERE datname = current_database() AND state = 'active' AND xact_start < $1::text::timestamptz`, stopped) == 0
	})
	closed, claimed := s.now(), len(s.tasks("o.attempts > 0"))
	s.until("the gate has been closed for two seconds", func() bool {
		if n := s.calls(affected) + s.calls(bystander); n > claimed {
			t.Fatalf("%d calls, but only %d began before the gate closed", n, claimed)
		}
		return s.Text(`SELECT (now() > $1::text::timestamptz + '2s')::text`, closed) == "true"
	})
	s.command(resume)
	s.awaitCalls(affected, 20)
	s.stop()
	s.expect(s.tasks("true"), fate{"succeeded", 1})
}

func TestCommandByFilterUnderLoadChangesOnlyItsSelection(t *testing.T) {
	t.Parallel()
	type situation struct {
		obstacle

		// ready is the condition under which the command must apply to a task.
		ready     string
		untouched fate
	}
	var (
		held     = situation{obstacle{approval: true}, "o.hold = 'approval'", fate{"running", 0}}
		rejected = situation{obstacle{status: http.StatusUnprocessableEntity}, "r.status = 'failed'", fate{"failed", 1}}
		unknown  = situation{
			obstacle{status: http.StatusInternalServerError}, "o.attention IS NOT NULL AND leasehold.in_flight_until(o) < now()", fate{"running", 1},
		}
	)
	for _, c := range []struct {
		command string
		from    situation
		want    fate
	}{
		{"run cancel --label obstacle=true --tenant affected", held, fate{"cancelled", 0}},
		{"task retry --tenant affected", rejected, fate{"succeeded", 2}},
		{"operation approve --tool affected", held, fate{"succeeded", 1}},
		{"operation deny --tenant affected", held, fate{"failed", 0}},
		{"operation resolve --happened --tool affected", unknown, fate{"succeeded", 1}},
		{"operation resolve --did-not-happen --tool affected", unknown, fate{"failed", 1}},
		{"operation resend --accept-duplicate --tool affected", unknown, fate{"succeeded", 2}},
	} {
		t.Run(c.command, func(t *testing.T) {
			t.Parallel()
			s := startTraffic(t, c.from.obstacle)
			var selected []string
			s.until("tasks meet the obstacle", func() bool {
				selected = s.tasks("t.tenant_id = 'affected' AND " + c.from.ready)
				return len(selected) >= 5
			})
			// It may skip the newest operations, whose requests can still be in flight.
			const skippedSome = 4
			if result := s.try(c.command); result.Code != skippedSome {
				result.Must(t)
			}
			ended := s.now()
			s.expect(selected, c.want)
			s.awaitCalls(affected, 15)
			later := `t.task_id LIKE 'affected%obstacle' AND t.created_at > '` + ended + `'`
			s.until("more tasks meet the obstacle", func() bool { return len(s.tasks(later)) >= 3 })
			s.stop()
			s.expect(s.tasks(`t.task_id NOT LIKE '%obstacle'`), fate{"succeeded", 1})
			s.expect(s.tasks(`t.task_id LIKE 'bystander%obstacle' OR `+later), c.from.untouched)
			s.expect(selected, c.want)
		})
	}
}

func TestScheduleCommandsUnderLoadStartAndStopCalls(t *testing.T) {
	t.Parallel()
	s := startTraffic(t, obstacle{})
	file := func(name string) string {
		return s.File(fmt.Sprintf(`{"workflow": "plan", "queue": "affected", "input": %s}`, planOf(name, affected, obstacle{})))
	}
	for _, name := range []string{"clock", "report"} {
		s.Leasehold(s.AsOperator(), "schedule", "create", name, "--cron", "@every 1s", "-f", file(name)).Must(t)
	}
	ticks := func() int { return len(s.tasks(`t.task_id LIKE 'schedule/report/%'`)) }
	expectOnly := func(want int) {
		t.Helper()
		s.awaitCalls("clock", 3)
		s.until("the existing tasks are sent", func() bool { return s.calls("report") >= want })
		if got := s.calls("report"); got != want {
			t.Fatalf("%d calls, want %d", got, want)
		}
	}
	s.awaitCalls("report", 1)
	s.command("schedule pause report")
	before := ticks()
	s.command("schedule trigger report")
	expectOnly(before + 1)
	s.command("schedule resume report")
	s.awaitCalls("report", 1)
	s.command("schedule update report -f " + file("report-new"))
	s.awaitCalls("report-new", 1)
	s.command("schedule delete report")
	expectOnly(ticks())
}

func TestCanaryUnderLoadMovesOnlyNewTasks(t *testing.T) {
	t.Parallel()
	s := startTraffic(t, obstacle{})
	s.command("queue pause affected")
	waiting := `r.queue = 'affected' AND t.created_at > '` + s.now() + `'`
	s.until("tasks wait", func() bool { return len(s.tasks(waiting)) >= 5 })
	s.command("rollout canary --queue affected --to bystander --share 100%")
	s.awaitCalls(affected, 20)
	s.command("rollout canary --queue affected --off")
	later := `t.tenant_id = 'affected' AND t.created_at > '` + s.now() + `'::timestamptz + '1s'`
	s.until("more tasks arrive", func() bool { return len(s.tasks(later)) >= 5 })
	s.stop()
	s.expect(s.tasks(`r.queue = 'bystander'`), fate{"succeeded", 1})
	s.expect(s.tasks(waiting+" OR "+later), fate{"pending", 0})
}

func TestInboxCommandsUnderLoadChangeOneItem(t *testing.T) {
	t.Parallel()
	s := startTraffic(t, obstacle{approval: true})
	s.until("calls are held and sent", func() bool {
		return len(s.tasks(`t.task_id IN ('affected-0-obstacle', 'affected-4-obstacle') AND o.hold = 'approval' OR t.task_id = 'affected-1' AND o.status = 'succeeded'`)) == 3
	})
	idOf := func(task protocol.TaskID) string { return "affected/" + s.ActiveRun(task).String() + "/send/1" }
	expectListed := func(f store.OperationFilter, want int) {
		t.Helper()
		if list, err := s.Operator.ListOperations(s.Ctx, f, store.Page{}); err != nil || len(list) != want {
			t.Errorf("%+v lists %d operations, want %d: %v", f, len(list), want, err)
		}
	}
	s.command("operation assign --to ann " + idOf("affected-4-obstacle"))
	expectListed(store.OperationFilter{AssignedTo: "ann"}, 1)
	s.command("operation snooze --for 1h " + idOf("affected-0-obstacle"))
	s.command("operation approve --tool affected")
	s.expect([]string{"affected-4-obstacle"}, fate{"succeeded", 1})
	s.expect([]string{"affected-0-obstacle"}, fate{"running", 0})

	// A late rejection contradicts a success.
	s.Exec(`SELECT leasehold.record_evidence(ARRAY[operation_id], ARRAY[dispatch_owner], '{1}', ARRAY[gen_random_uuid()], ARRAY[request_digest],
	  '{failed_final}', '{NULL}', '{1}', '{rejected}', '{1}') FROM leasehold.tool_operations WHERE operation_id = $1`, idOf("affected-1"))
	expectListed(store.OperationFilter{Contradicted: true}, 1)
	s.command("operation acknowledge " + idOf("affected-1"))
	expectListed(store.OperationFilter{Contradicted: true}, 0)
	s.expect([]string{"affected-1"}, fate{"succeeded", 1})
}

func TestMessagesUnderLoadAreAnsweredOnce(t *testing.T) {
	t.Parallel()
	s := startTraffic(t, obstacle{})
	s.Submit(store.NewTask{TaskID: "chat", Workflow: "agent", Queue: affected, Input: []byte(`{"model": "main", "conversation": true}`)})
	for _, n := range strings.Fields("1 2 2 3 1 4") {
		s.command("task say chat chat-" + n + " --key " + n)
	}
	s.command("task say chat --end")
	s.expect([]string{"chat"}, fate{"succeeded", 4})
}

func TestContinueUnderLoadFinishesOneRunWithoutASecondCall(t *testing.T) {
	t.Parallel()
	s := startTraffic(t, obstacle{})
	first := s.Start("crasher", s.config)
	for _, task := range []protocol.TaskID{"unstable-1", "unstable-2"} {
		s.Submit(store.NewTask{TaskID: task, Workflow: "unstable", Queue: affected, Input: []byte(`"affected"`)})
	}
	s.until("both have called", func() bool { return s.calls("unstable") == 2 })
	first.Terminate()
	first.Wait()
	s.Start("crasher", s.config)
	s.command("run signal unstable-1 go --data true")
	s.command("run signal unstable-2 go --data true")
	s.until("both are blocked", func() bool { return s.Number(`SELECT count(*) FROM leasehold.blocked_runs()`) == 2 })
	s.command("run continue unstable-1")
	s.expect([]string{"unstable-1"}, fate{"succeeded", 1})
	s.expect([]string{"unstable-2"}, fate{"running", 1})
}

func TestEnforcementUnderLoadStopsOnlyDirectWrites(t *testing.T) {
	t.Parallel()
	s := startTraffic(t, obstacle{})
	migrator := []string{"LEASEHOLD_DATABASE_DSN=" + s.DB.DSN("superuser")}
	s.Exec(`GRANT UPDATE ON leasehold.agent_runs TO leasehold_auditor`)
	s.Leasehold(migrator, "rollout", "enforce", "--except", "lab", "--reason", "a test").Must(t)
	if s.Text(`SELECT has_table_privilege('leasehold_auditor', 'leasehold.agent_runs', 'UPDATE')::text`) != "false" {
		t.Error("the direct write is still allowed")
	}
	s.awaitCalls(affected, 20)
	s.stop()
	s.expect(s.tasks("true"), fate{"succeeded", 1})
}
