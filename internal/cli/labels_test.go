package cli_test

import (
	"strings"
	"testing"
)

func TestLabelsThroughEveryInterface(t *testing.T) {
	t.Parallel()
	s := serve(t)
	expect := func(via, request string, status int, part string) string {
		t.Helper()
		got, out := s.through(via, request)
		if got != status || !strings.Contains(out, part) {
			t.Errorf("%s %s: status %d, want %d and %q in %s", via, request, got, status, part, out)
		}
		return out
	}
	create := func(fields string) string {
		return "task create -f " + s.file("task.yaml", "{workflow: w, "+fields+"}")
	}
	expect("cli", create("task_id: job-a, labels: {team: old, site: Köln}")+" --label team=pay", 200, "created")
	expect("remote-cli", create("task_id: job-b")+" --label team=pay", 200, "created")
	expect("api", `/tasks {"task_id":"job-c","workflow":"w","labels":{"site":"Köln"}}`, 200, "job-c")
	expect("cli", create("task_id: job-d"), 200, "created")
	expect("cli", create("task_id: job-d")+" --label team=pay", 200, "existed")

	for _, bad := range []string{"[a]", "{a: 1}", "{a: ''}", "{a: 'x,y'}", "{a b: c}", "{a: ' x'}"} {
		expect("cli", create("task_id: job-e, labels: "+bad), 422, "labels: ")
	}
	expect("api", `/tasks {"task_id":"job-e","workflow":"w","labels":{"a":"1","a":"2"}}`, 422, "body.labels")
	expect("cli", "run list --label=", 422, "key=value")
	expect("remote-cli", "task show job-a", 200, "site=Köln,team=pay")
	expect("console", "/tasks/job-a", 200, "team=pay")

	for _, list := range []struct{ via, request, flag string }{
		{"cli", "task list", " --label "},
		{"cli", "run list", " --label "},
		{"remote-cli", "task list", " --label "},
		{"remote-cli", "run list", " --label "},
		{"api", "/tasks?", "&label="},
		{"api", "/runs?status=live", "&label="},
		{"api", "/runs?before=2999-01-01T00:00:00Z", "&label="},
		{"console", "/runs?", "&label="},
	} {
		for filter, want := range map[string]string{"team=pay": "ab", "site=Köln": "ac", "team=pay site=Köln": "a", "team=old": ""} {
			request := list.request + strings.ReplaceAll(" "+filter, " ", list.flag)
			out := expect(list.via, request, 200, "")
			for _, id := range "abcd" {
				if listed := strings.Contains(out, "job-"+string(id)); listed != strings.ContainsRune(want, id) {
					t.Errorf("%s %s: job-%c listed: %t", list.via, request, id, listed)
				}
			}
		}
		expect(list.via, list.request+list.flag+"team", 422, "must be key=value")
	}
}
