package worker_test

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/leasehold/leasehold/pkg/protocol"
	"github.com/leasehold/leasehold/pkg/store"
	"github.com/leasehold/leasehold/pkg/worker"
	"github.com/leasehold/leasehold/pkg/workflow"
	"github.com/leasehold/leasehold/pkg/workflow/compensation"
)

// code is the body of a test workflow.
type code func(context.Context, *workflow.Run) error

func (c code) workflow() workflow.Workflow {
	return workflow.Define("w", func(ctx context.Context, r *workflow.Run, _ json.RawMessage) (any, error) { return nil, c(ctx, r) })
}

// shop is a fixture with one task, on workers that park and replay at every wait. Its tool rejects
// the first request of a step whose id starts with "declined". It uses up the attempts of each call
// whose step starts with "gone", and of the first two if it starts with "flaky". It echoes all others.
type shop struct {
	*bundle
	t      *testing.T
	id     protocol.RunID
	cfg    worker.Config
	worker *running

	mu      sync.Mutex
	seen    map[protocol.StepID]int
	effects []string
}

var operator = store.Actor{Name: "olga", Reason: "checked"}

func newShop(t *testing.T, task store.NewTask) *shop {
	t.Helper()
	s := &shop{bundle: setup(t), t: t, cfg: fast(), seen: map[protocol.StepID]int{}}
	s.cfg.ParkAfter, s.cfg.CacheBytes = time.Millisecond, 0
	s.serve(t, s.respond)
	task.TaskID, task.Workflow, task.MaxAttempts = "order", cmp.Or(task.Workflow, "w"), 3
	s.id = s.create(t, task)
	return s
}

func (s *shop) respond(c store.ClaimedOperation) json.RawMessage {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.seen[c.StepID]++
	switch step, n := string(c.StepID), s.seen[c.StepID]; {
	case strings.HasPrefix(step, "declined") && n == 1:
		return nil
	case strings.HasPrefix(step, "gone"), strings.HasPrefix(step, "flaky") && n <= 2:
		return json.RawMessage(usedUp)
	}
	s.effects = append(s.effects, string(c.StepID))
	return c.Body
}

// deploy replaces the worker, and ends the run's sleep.
func (s *shop) deploy(wf workflow.Workflow) {
	s.t.Helper()
	if s.worker != nil {
		s.worker.stop()
		s.worker.wait(s.t)
	}
	s.exec(endSleepsSQL)
	s.worker = s.start(s.t, s.cfg, s.open(s.t, "worker", 2), wf, compensation.New())
}

func (s *shop) exec(sql string) {
	s.t.Helper()
	s.alter(s.t, sql)
}

// shows waits until the operator's view of the run contains all the texts.
func (s *shop) shows(texts ...string) (view store.RunView) {
	s.t.Helper()
	var shown []byte
	eventually(s.t, fmt.Sprint("the run to show ", texts), func() bool {
		s.exec(endPausesSQL)
		var err error
		if view, err = s.operator.GetRun(s.t.Context(), s.id); err != nil {
			s.t.Fatal(err)
		}
		shown, _ = json.Marshal(view)
		lacks := slices.ContainsFunc(texts, func(text string) bool { return !strings.Contains(string(shown), text) })
		if lacks && view.Status.Terminal() {
			s.t.Fatalf("the run ended without showing %q: %s", texts, shown)
		}
		return !lacks
	}, func() any { return string(shown) })
	return view
}

// ends waits for the run's status and compares the effects.
func (s *shop) ends(status protocol.RunStatus, effects ...string) {
	s.t.Helper()
	s.shows(`"status":"` + string(status))
	s.mu.Lock()
	defer s.mu.Unlock()
	slices.Sort(s.effects)
	if !slices.Equal(s.effects, effects) {
		s.t.Errorf("effects = %v, want %v", s.effects, effects)
	}
}

// endPausesSQL ends the sleep of pay, once the run has parked for it.
const endPausesSQL = `
WITH ended AS (
  UPDATE leasehold.run_journal j SET created_at = j.created_at - interval '1 day' FROM leasehold.run_queue q
  WHERE q.run_id = j.run_id AND j.step_id LIKE 'after-%' AND j.payload ? 'sleep' AND j.created_at > now() - interval '1 hour'
  RETURNING j.run_id)
UPDATE leasehold.run_queue SET available_at = now() WHERE run_id IN (SELECT run_id FROM ended)`

// pay calls the tool, and parks afterwards. A short sleep could pass before the run parks, and then
// nothing would be replayed.
func pay(ctx context.Context, r *workflow.Run, step protocol.StepID) error {
	if _, err := (workflow.Tool[any, json.RawMessage]{Name: "echo"}).Call(ctx, r, step, step); err != nil {
		return err
	}
	return r.Sleep(ctx, "after-"+step, time.Hour)
}

// chargeAndSleep makes a refundable call, and sleeps until the next deploy.
func chargeAndSleep(c workflow.Call) code {
	c.Tool, c.Compensate = "echo", &workflow.Compensation{Tool: "echo", Request: "refund"}
	return func(ctx context.Context, r *workflow.Run) error {
		if _, err := r.CallAll(ctx, c); err != nil {
			return pay(ctx, r, "fallback")
		}
		return r.Sleep(ctx, "cool-off", time.Hour)
	}
}

var original = workflow.Call{Step: "charge", Request: 1}

// redeployed charges with the original code, and then deploys wf.
func redeployed(t *testing.T, wf workflow.Workflow) *shop {
	t.Helper()
	s := newShop(t, store.NewTask{})
	s.deploy(chargeAndSleep(original).workflow())
	s.shows("sleeping")
	s.deploy(wf)
	return s
}
