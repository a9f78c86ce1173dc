package load_test

import (
	"fmt"
	"net/http"
	"testing"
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
	s := startTraffic(t, obstacle{})
	s.command("failover close")
	closed, claimed := s.now(), len(s.tasks("o.attempts > 0"))
	s.until("the gate has been closed for two seconds", func() bool {
		if n := s.calls(affected) + s.calls(bystander); n > claimed {
			t.Fatalf("%d calls, but only %d began before the gate closed", n, claimed)
		}
		return s.Text(`SELECT (now() > $1::text::timestamptz + '2s')::text`, closed) == "true"
	})
	s.command("failover open")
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
