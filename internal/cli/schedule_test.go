package cli_test

import (
	"cmp"
	"fmt"
	"net/url"
	"os"
	"path/filepath"
	"strings"
	"testing"
)

func (s *served) createSchedule(via, name, cron, zone, task string) (status int, output string) {
	s.t.Helper()
	file := filepath.Join(s.t.TempDir(), "task.json")
	if err := os.WriteFile(file, []byte(task), 0o600); err != nil {
		s.t.Fatal(err)
	}
	form := url.Values{"name": {name}, "cron": {cron}, "time_zone": {zone}, "overlap": {"skip"}, "catch_up": {"all"}, "task": {task}, "reason": {"x"}}
	return s.through(via, cmp.Or(map[string]string{
		"api":     fmt.Sprintf(`/schedules {"name":%q,"cron":%q,"time_zone":%q,"overlap":"skip","catch_up":"all","task":%s}`, name, cron, zone, task),
		"console": "/schedules " + form.Encode(),
	}[via], fmt.Sprintf("schedule create %s --cron %s --time-zone %s --overlap skip --catch-up all -f %s", name, cron, zone, file)))
}

func TestSchedulesAgreeAcrossInterfaces(t *testing.T) {
	t.Parallel()
	const task = `{"task_id":"ignored","labels":{"team":"sales"},"workflow":"wf","concurrency_key":"reports","concurrency_limit":3,"deadline":"1d","available_at":"5s","input":9007199254740993}`
	for _, via := range []string{"cli", "remote-cli", "api", "console"} {
		t.Run(via, func(t *testing.T) {
			t.Parallel()
			s := serve(t)
			conflict := cmp.Or(map[string]int{"console": 422}[via], 409)
			for _, tc := range []struct {
				name, cron, zone, task string
				status                 int
				want                   string
			}{
				{"a/b", "@daily", "UTC", task, 422, "1 to 100 letters"},
				{"s", "often", "UTC", task, 422, "not a cron expression"},
				{"s", "@daily", "Berlin", task, 422, "Europe/Berlin"},
				{"s", "@daily", "UTC", `{}`, 422, "workflow"},
				{"s", "@daily", "UTC", `[` + task + `,` + task + `]`, 422, "task"},
				{"s", "@daily", "UTC", `{"workflow":"plan","input":{"steps":[{"id":"a"}]}}`, 422, "input.steps[0]"},
				{"s", "@daily", "UTC", `{"workflow":"wf","deadline":"2030-01-01T00:00:00Z"}`, 422, "duration such as"},
				{"s", "@daily", "UTC", `{"workflow":"wf","deadline":"1s","available_at":"2s"}`, 422, "longer than"},
				{"s", "@daily", "UTC", `{"workflow":"wf","concurrency_limit":2}`, 422, "needs a concurrency_key"},
				{"s", "@daily", "Asia/Tokyo", task, 200, ""},
				{"s", "@daily", "Asia/Tokyo", task, 200, ""},
				{"s", "@daily", "Asia/Tokyo", strings.Replace(task, "sales", "ops", 1), conflict, "another definition"},
				{"s", "@hourly", "Asia/Tokyo", task, conflict, "another definition"},
			} {
				if status, output := s.createSchedule(via, tc.name, tc.cron, tc.zone, tc.task); status != tc.status || !strings.Contains(output, tc.want) {
					t.Errorf("%+v: status %d\n%s", tc, status, output)
				}
			}
			if got := s.Text(`SELECT concat_ws(' ', cron, overlap, catch_up, deadline_ms, delay_ms, input, concurrency_limit) FROM leasehold.schedules`); got != "@daily skip all 86400000 5000 9007199254740993 3" {
				t.Errorf("stored %s", got)
			}
			for _, tc := range []struct {
				cli, path string
				status    int
				want      string
			}{
				{"list", "", 200, "Asia/Tokyo"},
				{"pause s", "/s/pause $", 200, ""},
				{"pause s", "/s/pause $", 200, ""},
				{"show s", "/s", 200, "paused"},
				{"show s", "/s", 200, "sales"},
				{"show s", "/s", 200, "reports"},
				{"resume s", "/s/resume $", 200, ""},
				{"show s", "/s", 200, "15:00:00"},
				{"delete s", "/s/delete $", 200, ""},
				{"delete s", "/s/delete $", 404, ""},
				{"pause s", "/s/pause $", 404, ""},
				{"show s", "/s", 404, map[string]string{"cli": "leasehold schedule list"}[via]},
			} {
				request := "schedule " + tc.cli
				if body, ok := map[string]string{"api": "{}", "console": "reason=x"}[via]; ok {
					request = "/schedules" + strings.Replace(tc.path, "$", body, 1)
				}
				if status, output := s.through(via, request); status != tc.status || !strings.Contains(output, tc.want) {
					t.Errorf("%+v: status %d\n%s", tc, status, output)
				}
			}
			if got := s.Text(`SELECT string_agg(action, ' ' ORDER BY audit_id) FROM leasehold.audit_log WHERE actor = 'otto'`); got != "create_schedule pause_schedule resume_schedule delete_schedule" {
				t.Errorf("audited %s", got)
			}
		})
	}
}
