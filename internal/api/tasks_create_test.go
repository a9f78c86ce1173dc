package api_test

import (
	"strings"
	"testing"
)

func TestCreateAppliesTheRulesOfTaskFiles(t *testing.T) {
	t.Parallel()
	s := setup(t, nil)
	for _, c := range []struct {
		route, body string
		status      int
		want        string
	}{
		{"tasks", `{"task_id":"a","workflow":"w","priority":100000}`, 200, `"run_id"`},
		{"tasks", `{"task_id":"b","task_id":"c","workflow":"w"}`, 422, "defined twice"},
		{"tasks", `{"task_id":"b","workflow":"w\n"}`, 422, "unprintable"},
		{"tasks", `{"task_id":"b","workflow":"w","input":[` + strings.Repeat("0,", 2_000_000) + `0]}`, 422, "2000000 keys and values"},
		{"tasks", "{\"task_id\":\"b\",\n\"priority\":2,500}", 400, "line 2"},
		{"task-batches", `{"tasks":[{"task_id":"b","workflow":"w"},{"task_id":5}]}`, 422, "body.tasks[1].task_id"},
		{"task-batches", `{"tasks":[{"task_id":"b","workflow":"w"},{"task_id":"c","workflow":"w","tenant_id":"/"}]}`, 200, `"problem"`},
		{"task-batches", `{"tasks":[{}` + strings.Repeat(",{}", 1000) + `]}`, 422, "1 to 1000 tasks"},
	} {
		if got := s.say("otto", "POST", path(c.route), c.body, nil); got.status != c.status || !strings.Contains(got.body, c.want) {
			t.Errorf("%.80s: %d %s; want %d %s", c.body, got.status, got.body, c.status, c.want)
		}
	}
}
