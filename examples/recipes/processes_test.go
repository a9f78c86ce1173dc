//go:build ci

package main

import (
	"fmt"
	"os"
	"strings"
	"testing"
	"time"

	"github.com/leasehold/leasehold/pkg/client"
	"github.com/leasehold/leasehold/pkg/protocol"
	"github.com/leasehold/leasehold/pkg/store"
	"github.com/leasehold/leasehold/test/lab"
	"github.com/leasehold/leasehold/test/lab/labtest"
)

var programs = lab.Programs{Extra: []string{"./examples/recipes"}}

func TestMain(m *testing.M) { os.Exit(labtest.Run(m, &programs)) }

// The test kit has neither clients nor concurrency keys, so these recipes need real processes.
func TestRecipesWithKeysAndClients(t *testing.T) {
	t.Parallel()
	w := labtest.New(t, &programs)
	token := w.Leasehold(nil, "console", "new-token", "shop", "submitter")
	config := w.File(fmt.Sprintf("http: {listen: '127.0.0.1:0'}\nconsole: {listen: '127.0.0.1:0', tokens: %q}\n", token.Errors))
	start := func(login string, args ...string) *lab.Process {
		return w.StartCommand(login, []string{"LEASEHOLD_CONFIG=" + config, "LEASEHOLD_DATABASE_DSN=" + w.DB.DSN(login)}, w.Program("recipes"), args...)
	}
	c, err := client.New(start("operator", "console").AwaitLog(`http://127\.0\.0\.1:\d+`), client.WithToken(strings.TrimSpace(token.Must(t))))
	if err != nil {
		t.Fatal(err)
	}
	// Everything is submitted before a worker runs, so that it all competes. Each event is reported twice.
	for _, event := range []string{"1", "2", "3", "1", "2", "3"} {
		for _, err := range []error{requestReindex(w.Ctx, c, "a", event), reportChange(w.Ctx, c, "b", event, time.Millisecond)} {
			if err != nil {
				t.Fatal(err)
			}
		}
	}
	w.Submit(store.NewTask{Workflow: "import_site", Input: []byte(`"a"`)})
	w.Submit(store.NewTask{TaskID: "crawl", Workflow: "index_all", Input: []byte(`{"site": "c", "pages": 30}`)})
	for _, role := range []string{"reconciler", "worker", "dispatcher"} {
		start(role, "process", role)
	}
	w.Until("only the loop is left, and it has continued", func() bool {
		return w.Text(`SELECT concat(count(*), min(task_id), (SELECT count(*) FROM leasehold.agent_runs WHERE task_id = 'watch-b'))
			FROM leasehold.agent_runs WHERE finished_at IS NULL`) == "1watch-b2"
	})

	for site, runs := range map[string]int{"a": 4, "b": 1} {
		got := w.Text(`SELECT string_agg(request_body ->> 'state', ' ' ORDER BY created_at) || ' '
			FROM leasehold.tool_operations WHERE request_body ->> 'site' = $1`, site)
		if want := strings.Repeat("indexing ready ", runs); got != want {
			t.Errorf("site %s had the states %q, want %q", site, got, want)
		}
	}
	const widest = `WITH span AS (
		  SELECT o.created_at, r.finished_at FROM leasehold.agent_runs r JOIN leasehold.tool_operations o USING (run_id) WHERE r.workflow = 'index_one')
		SELECT max((SELECT count(*) FROM span b WHERE a.created_at BETWEEN b.created_at AND b.finished_at)) FROM span a`
	if n := w.Number(widest); n > 10 {
		t.Errorf("%d pages were indexed at once", n)
	}
	w.UntilRun(w.ActiveRun("crawl"), protocol.RunSucceeded)
	if done, err := pagesDone(w.Ctx, c, "crawl"); done != 30 {
		t.Errorf("%d pages are reported, %v", done, err)
	}
}
