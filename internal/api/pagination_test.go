package api_test

import (
	"encoding/json"
	"errors"
	"net/url"
	"testing"

	"github.com/leasehold/leasehold/pkg/protocol"
	"github.com/leasehold/leasehold/pkg/store"
)

func TestPaginationReturnsEachRowOnce(t *testing.T) {
	t.Parallel()
	s := setup(t, nil)
	var list []store.NewTask
	for range 7 {
		list = append(list, store.NewTask{TaskID: protocol.TaskID("t-" + protocol.NewOwner().String()), Workflow: "w"})
	}
	made, err := s.as("otto").CreateTasks(t.Context(), store.Actor{}, list)
	if err != nil {
		t.Fatal(err)
	}
	found := map[string]int{}
	for next, pages := "", 0; ; pages++ {
		got := s.say("vera", "GET", path("runs")+"?limit=3&cursor="+url.QueryEscape(next), "", nil)
		var p struct {
			Items []store.RunView
			Next  string
		}
		if err := json.Unmarshal([]byte(got.body), &p); err != nil || got.status != 200 || len(p.Items) > 3 || pages > 3 {
			t.Fatalf("page %d: %+v, %v", pages, got, err)
		}
		for _, r := range p.Items {
			found[r.RunID.String()]++
		}
		next = p.Next
		if next == "" {
			break
		}
	}
	n := 0
	for r, err := range s.as("vera").Runs(t.Context(), store.RunQuery{}) {
		if err != nil || found[r.RunID.String()] != 1 {
			t.Errorf("run %s was found %d times, %v", r.RunID, found[r.RunID.String()], err)
		}
		n++
	}
	if n != len(made) || len(found) != n {
		t.Errorf("%d runs were found, and %d", len(found), n)
	}
}

// The client's default page once had one run instead of the store's 50.
func TestDefaultPageSizeMatchesStore(t *testing.T) {
	t.Parallel()
	s := setup(t, nil)
	list := make([]store.NewTask, 51)
	for i := range list {
		list[i] = store.NewTask{TaskID: protocol.TaskID("t-" + protocol.NewOwner().String()), Workflow: "w"}
	}
	ctx, vera := t.Context(), s.as("vera")
	if _, err := s.as("otto").CreateTasks(ctx, store.Actor{}, list); err != nil {
		t.Fatal(err)
	}
	want, err := s.Operator.BrowseRuns(ctx, store.RunQuery{})
	if err != nil {
		t.Fatal(err)
	}
	page, err := vera.BrowseRuns(ctx, store.RunQuery{})
	runs, err2 := vera.ListRuns(ctx, store.RunFilter{}, store.Page{})
	tasks, err3 := vera.ListTasks(ctx, store.Page{})
	if n := len(want.Runs); n != 50 || len(page.Runs) != n || len(runs) != n || len(tasks) != n {
		t.Errorf("the store's page has %d runs; the client's %d, lists of runs %d and of tasks %d: %v",
			n, len(page.Runs), len(runs), len(tasks), errors.Join(err, err2, err3))
	}
}
