//go:build release && !race

package cli_test

import (
	"encoding/json"
	"net/http"
	"slices"
	"strings"
	"testing"

	"github.com/leasehold/leasehold/internal/access"
	"github.com/leasehold/leasehold/internal/api"
	"github.com/leasehold/leasehold/internal/control"
	"github.com/leasehold/leasehold/internal/testutil/pgtest"
	"github.com/leasehold/leasehold/pkg/store"
)

func TestSubmitterPagesThroughItsFewTasksAtABoundedCost(t *testing.T) {
	t.Parallel()
	pgtest.UseFresh(t)
	m := newMeter(t, "")
	m.AddHistory(1, 20_003)
	own := []string{"h-1", "h-9001", "h-20003"}
	m.rewrite(`UPDATE leasehold.agent_tasks SET creators = 'shop' WHERE task_id IN ('` + strings.Join(own, "','") + `')`)
	m.Exec(`VACUUM (ANALYZE)`)
	var err error
	m.api, err = api.New(api.Options{Control: control.New(m.Operator, control.Options{}), Who: func(*http.Request) (access.Person, bool) {
		return access.Person{Name: "shop", Role: access.Submitter, Scope: access.Scope{ListOwn: true}}, true
	}})
	if err != nil {
		t.Fatal(err)
	}
	for filter, want := range map[string][]string{"": own, "label=team=all": own, "label=n=20003": own[2:], "label=n=20002": nil} {
		var got []string
		for next, more := "", true; more; more = next != "" {
			before := m.total().buffers
			status, body := m.send("GET /api/v1/tasks?cursor=" + next + "&" + filter)
			var page struct {
				Items []store.TaskView
				Next  string
			}
			if err := json.Unmarshal([]byte(body), &page); status != http.StatusOK || err != nil {
				t.Fatal(status, body)
			}
			for _, task := range page.Items {
				got = append(got, string(task.TaskID))
			}
			next = page.Next
			if cursor, _ := store.ParseCursor(next); strings.HasPrefix(cursor.ID, "h-") && !slices.Contains(own, cursor.ID) {
				t.Errorf("%q: the cursor names the task %s", filter, cursor.ID)
			}
			buffers := m.total().buffers - before
			t.Logf("%q: a page reads %d buffers", filter, buffers)
			if buffers > 1000 {
				t.Errorf("%q: want at most 1000 buffers", filter)
			}
		}
		if !slices.Equal(got, want) {
			t.Errorf("%q: listed %q, want %q", filter, got, want)
		}
	}
}
