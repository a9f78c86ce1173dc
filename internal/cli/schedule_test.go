//go:build ci

package cli_test

import (
	"cmp"
	"fmt"
	"html"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/leasehold/leasehold/internal/cli"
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

func TestScheduleUpdateAndTriggerAgreeAcrossInterfaces(t *testing.T) {
	t.Parallel()
	for _, via := range []string{"cli", "remote-cli", "api", "console"} {
		t.Run(via, func(t *testing.T) {
			t.Parallel()
			s := serve(t)
			// act sends an action with one field.
			act := func(verb, name, field, value string) (int, string) {
				path, quoted := "/schedules/"+name+"/"+verb+" ", fmt.Sprintf("%q", value)
				flag := "--" + strings.ReplaceAll(field, "_", "-") + "=" + strings.ReplaceAll(value, " ", "")
				if field == "task" {
					quoted, flag = value, "--file="+s.file("task.json", value)
				}
				return s.through(via, cmp.Or(map[string]string{
					"api":     fmt.Sprintf(`%s{%q:%s}`, path, field, quoted),
					"console": path + url.Values{field: {value}, "reason": {"x"}}.Encode(),
				}[via], "schedule "+verb+" "+name+" "+flag))
			}
			if status, output := s.createSchedule(via, "s", "@daily", "UTC", `{"workflow":"wf","queue":"old"}`); status != 200 {
				t.Fatal(output)
			}
			for _, tc := range []struct {
				verb, name, field, value string
				status                   int
				want                     string
			}{
				{"update", "s", "cron", "rate(5 minutes)", 422, "EventBridge"},
				{"update", "s", "cron", "", 422, "must"},
				{"update", "s", "time_zone", "Berlin", 422, "Europe/Berlin"},
				{"update", "s", "overlap", "never", 422, "allow, skip"},
				{"update", "s", "task", `{"workflow":"plan","input":{"steps":[{"id":"a"}]}}`, 422, "input.steps[0]"},
				{"update", "s", "task", `{"workflow":"wf","input":{"card":{"$masked":"encrypt"}}}`, 422, "masked value"},
				{"update", "other", "cron", "@hourly", 404, ""},
				{"update", "s", "cron", "@hourly", 200, ""},
				{"update", "s", "time_zone", "Asia/Tokyo", 200, ""},
				{"update", "s", "task", `{"workflow":"wf","deadline":"1h","input":9007199254740993}`, 200, ""},
				{"trigger", "other", "key", "a", 404, ""},
				{"trigger", "s", "key", "a/b", 422, "1 to 64 letters"},
				{"trigger", "s", "key", "a", 200, "schedule/s/trigger/a"},
				{"trigger", "s", "key", "a", 200, map[bool]string{true: "already created", false: "existed"}[via == "console"]},
				{"trigger", "s", "key", "b", 409, "schedule/s/trigger/a is unfinished"},
			} {
				if status, output := act(tc.verb, tc.name, tc.field, tc.value); status != tc.status || !strings.Contains(output, tc.want) {
					t.Errorf("%+v: status %d\n%s", tc, status, output)
				}
			}
			if got := s.Text(`SELECT string_agg(concat_ws(' ', cron, time_zone, overlap, catch_up, deadline_ms, r.queue, r.input), ', ')
			  FROM leasehold.schedules, leasehold.agent_runs r`); got != "@hourly Asia/Tokyo skip all 3600000 default 9007199254740993" {
				t.Errorf("stored %s", got)
			}
			if got := s.Text(`SELECT string_agg(action, ' ' ORDER BY audit_id) FROM leasehold.audit_log WHERE actor = 'otto'`); got !=
				"create_schedule update_schedule update_schedule update_schedule create trigger_schedule" {
				t.Errorf("audited %s", got)
			}
		})
	}
}

func TestScheduleTriggerWithALostResponseCreatesOneTask(t *testing.T) {
	t.Parallel()
	s := serve(t)
	for _, cron := range []string{"@daily", "@yearly"} {
		if status, output := s.through("remote-cli", "schedule create s --replace --cron "+cron+" -f "+s.file("task.yaml", "workflow: wf")); status != 200 || !strings.Contains(output, cron) {
			t.Fatal(output)
		}
	}
	target, err := url.Parse(s.url)
	if err != nil {
		t.Fatal(err)
	}
	var requests atomic.Int64
	proxy := httputil.NewSingleHostReverseProxy(target)
	lossy := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if requests.Add(1) == 1 {
			proxy.ServeHTTP(httptest.NewRecorder(), r)
			panic(http.ErrAbortHandler)
		}
		proxy.ServeHTTP(w, r)
	}))
	defer lossy.Close()
	code, out, messages := s.run("schedule", "trigger", "s", "--server", lossy.URL, "--token-file", filepath.Join(s.dir, "otto"))
	if tasks := s.Text(`SELECT count(*)::text FROM leasehold.agent_tasks`); code != cli.ExitOK || tasks != "1" || requests.Load() != 2 {
		t.Errorf("exit code %d, %s tasks after %d requests\n%s%s", code, tasks, requests.Load(), out, messages)
	}
}

func TestScheduleFormsChangeOnlyWhatWasEdited(t *testing.T) {
	t.Parallel()
	s := serve(t)
	const task = `{"workflow":"wf","tenant_id":"acme","queue":"q","priority":2,"max_attempts":3,"labels":{"a":"b"},"concurrency_key":"k","concurrency_limit":3,
	  "deadline":"1d","available_at":"5s","input":{"n":9007199254740993,"text":"</textarea>&amp;\u202e\udb40\udc01"}}`
	if status, output := s.createSchedule("api", "s", "@daily", "UTC", task); status != 200 {
		t.Fatal(output)
	}
	_, page := s.through("console", "/schedules/s")
	shown := regexp.MustCompile(`(?s)name="task"[^>]*>(.*?)</textarea>`).FindStringSubmatch(page)[1]
	s.through("cli", "schedule update s --cron @hourly") // by another operator
	for _, form := range []string{"task=" + url.QueryEscape(html.UnescapeString(shown)), "cron=@daily&seen_cron=@daily&overlap=wait&seen_overlap=skip"} {
		if status, output := s.through("console", "/schedules/s/update reason=x&"+form); status != 200 {
			t.Fatal(output)
		}
	}
	if got := s.Text(`SELECT string_agg(detail ->> 'changed', '; ' ORDER BY audit_id) FROM leasehold.audit_log`); got != "cron; overlap" {
		t.Errorf("changed: %s\n%s", got, shown)
	}
}

func TestScheduleInputStaysMaskedWithoutItsLastTask(t *testing.T) {
	t.Parallel()
	s := serve(t)
	if status, output := s.createSchedule("api", "s", "@daily", "UTC", `{"workflow":"wf","input":"DE-4711"}`); status != 200 {
		t.Fatal(output)
	}
	config := s.file("private.yaml", "database: {dsn: '"+s.DB.DSN("operator")+"'}\ntools: [{name: wire, kind: http, data: {request: {/iban: omit-from-logs}},"+
		" config: {url: 'http://127.0.0.1:1', capabilities: {class: none}}}]")
	s.rewrite(`UPDATE leasehold.schedules SET last_task_id = 'schedule/s/2020-01-01T00:00:00Z'`)
	if _, out, messages := s.run("schedule", "show", "s", "-o", "json", "--config", config); !strings.Contains(out, "$masked") || strings.Contains(out, "DE-4711") {
		t.Error(out, messages)
	}
	for via, request := range map[string]string{"cli": "schedule list", "console": "/schedules/s"} {
		if _, output := s.through(via, request); !strings.Contains(output, "purged") {
			t.Errorf("%s: %s", via, output)
		}
	}
}

func TestJitterIsSetKeptAndRemovedThroughEveryInterface(t *testing.T) {
	t.Parallel()
	s := serve(t)
	const task = `{"workflow":"w"}`
	commands := []string{"create s --cron @daily --jitter $ -f " + s.file("task.json", task), "update s --jitter $", "update s --overlap skip", "show s", "delete s"}
	for via, r := range map[string][]string{
		"cli": commands, "remote-cli": commands,
		"api":     {` {"name":"s","cron":"@daily","jitter":"$","task":` + task + `}`, `/s/update {"jitter":"$"}`, `/s/update {"overlap":"skip"}`, "/s", "/s/delete {}"},
		"console": {" name=s&cron=@daily&jitter=$&reason=x&task=" + task, "/s/update seen_jitter=1h0m0s&jitter=$&reason=x", "/s/update overlap=skip&reason=x", "/s", "/s/delete reason=x"},
	} {
		prefix := cmp.Or(map[string]string{"api": "/schedules", "console": "/schedules"}[via], "schedule ")
		send := func(i int, jitter string, status int, texts ...string) {
			t.Helper()
			s.expect(via, prefix+strings.Replace(r[i], "$", jitter, 1), status, texts...)
		}
		for _, invalid := range []string{"-1s", "25h", "soon"} {
			send(0, invalid, 422, "itter")
		}
		send(0, "1h", 200)
		send(2, "", 200)
		send(3, "", 200, cmp.Or(map[string]string{"api": `"offset_ms":1359403`}[via], "by 22m39.403s"))
		send(1, "0s", 200)
		send(3, "", 200, "!offset_ms", "!delays each tick by")
		send(4, "", 200)
	}
}
