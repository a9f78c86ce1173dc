package load_test

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/leasehold/leasehold/pkg/store"
	"github.com/leasehold/leasehold/test/lab"
	"github.com/leasehold/leasehold/test/lab/labtest"
)

func TestRunThatKillsItsWorkerFailsAlone(t *testing.T) {
	t.Parallel()
	for _, replicas := range []int{1, 3} {
		t.Run(fmt.Sprint(replicas, " workers"), func(t *testing.T) {
			t.Parallel()
			w := labtest.New(t, &programs)
			w.Program("leasehold") // building it later could outlast the attempts
			tasks := slices.Repeat([]store.NewTask{{Workflow: "order", Input: []byte("false"), MaxAttempts: 6}}, 21)
			tasks[0].TaskID, tasks[0].Input = "hog", []byte("true")
			hog := w.SubmitAll(tasks...)[0]

			workers, named := make([]*lab.Process, replicas), false
			w.Within(3*lab.Limit, 250*time.Millisecond, "all runs end", func() bool {
				for i, p := range workers {
					if p == nil || p.Gone() {
						workers[i] = w.Start("crasher", lab.Set("worker.slots", "50")).MayEnd()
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
