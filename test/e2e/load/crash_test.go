//go:build release

package load_test

import (
	"flag"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/leasehold/leasehold/pkg/store"
	"github.com/leasehold/leasehold/test/lab"
	"github.com/leasehold/leasehold/test/lab/labtest"
)

var defaultLeases = flag.Bool("default-leases", false, "crash workers that have default settings, which takes six minutes")

func TestRunThatKillsItsWorkerFailsAlone(t *testing.T) {
	t.Parallel()
	for _, replicas := range []int{1, 3} {
		t.Run(fmt.Sprint(replicas, " workers"), func(t *testing.T) {
			t.Parallel()
			w := labtest.New(t, &programs)
			w.Program("leasehold") // building it later could outlast the attempts
			settings, attempts, limit := lab.Set("worker.slots", "50"), 6, 3*lab.Limit
			if *defaultLeases {
				settings, attempts, limit = lab.WithFile(w.File(`http: {listen: "127.0.0.1:0"}`)), 0, 9*time.Minute
			}
			tasks := slices.Repeat([]store.NewTask{{Workflow: "order", Input: []byte("false"), MaxAttempts: attempts}}, 21)
			tasks[0].TaskID, tasks[0].Input = "hog", []byte("true")
			hog := w.SubmitAll(tasks...)[0]

			workers, named := make([]*lab.Process, replicas), false
			w.Within(limit, 250*time.Millisecond, "all runs end", func() bool {
				for i, p := range workers {
					if p == nil || p.Gone() {
						workers[i] = w.Start("crasher", settings).MayEnd()
					}
				}
				if !named && w.Number(`SELECT max(attempts) FROM leasehold.agent_runs`) > 3 {
					named = strings.Contains(w.Leasehold(w.AsOperator(), "run", "list", "--cause", "retrying", "-o", "json").Must(t), `"hog"`)
				}
				return w.Number(`SELECT count(*) FROM leasehold.worker_leases`) == 0
			})
			if failed := w.Text(`SELECT string_agg(task_id, ' ') FROM leasehold.agent_runs WHERE status <> 'succeeded'`); failed != "hog" {
				t.Errorf("failed tasks: %s", failed)
			}
			if failure := w.Run(hog).Failure; !named || !strings.Contains(failure, "its worker died") {
				t.Errorf("listed as stuck: %t; failure: %s", named, failure)
			}
		})
	}
}

func TestAgentThatKillsItsWorkerFailsAlone(t *testing.T) {
	t.Parallel()
	fatal := make(chan struct{}, 100)
	model := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if body, _ := io.ReadAll(r.Body); strings.Contains(string(body), "fatal") {
			fatal <- struct{}{}
			<-r.Context().Done()
			return
		}
		<-time.After(time.Second)
		answerAsModel(w)
	}))
	t.Cleanup(model.Close)
	w := labtest.New(t, &programs)
	w.AddModel("main", model.URL)
	tasks := slices.Repeat([]store.NewTask{{Workflow: "agent", Input: []byte(`{"model": "main", "prompt": "Hi"}`), MaxAttempts: 4}}, 6)
	tasks[0].TaskID, tasks[0].Input = "hog", []byte(`{"model": "main", "prompt": "fatal"}`)
	w.SubmitAll(tasks...)
	worker := w.Start("worker")
	w.Within(3*lab.Limit, 50*time.Millisecond, "all runs end", func() bool {
		select {
		case <-fatal:
			worker.Kill()
			worker = w.Start("worker")
		default:
		}
		return w.Number(`SELECT count(*) FROM leasehold.worker_leases`) == 0
	})
	const failures = `SELECT string_agg(task_id || ' ' || coalesce(failure ->> 'reason', failure::text), ', ') FROM leasehold.agent_runs WHERE status <> 'succeeded'`
	if failed := w.Text(failures); failed != "hog attempts_exhausted" {
		t.Errorf("failed tasks: %s", failed)
	}
}
