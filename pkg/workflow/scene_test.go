package workflow_test

import (
	"context"
	"fmt"
	"runtime"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/leasehold/leasehold/pkg/workflow"
	"github.com/leasehold/leasehold/pkg/workflow/workflowtest"
)

// body is the code of a workflow under test.
type body func(context.Context, *workflow.Run, int) (string, error)

// scene is a workflowtest.Env with the tools "act" and "slow", which takes an hour. They reject a
// request that starts with "declined" the first time. Their effects are the requests.
type scene struct {
	testing.TB
	env *workflowtest.Env
	// deployed is set once the request "deploy" has arrived.
	deployed bool
	effects  []string
	// fatal is the message with which workflowtest ended the test.
	fatal string
}

var (
	act  = workflow.Tool[string, string]{Name: "act"}
	slow = workflow.Tool[string, string]{Name: "slow"}

	// later makes an effect after an hour.
	later = workflow.Define("later", func(ctx context.Context, r *workflow.Run, intent string) (string, error) {
		if err := r.Sleep(ctx, "prepare", time.Hour); err != nil {
			return "", err
		}
		return act.Call(ctx, r, "act", intent)
	})
	// now makes its effects at once, each with a compensation if its name starts with "hold".
	now = workflow.Define("now", func(ctx context.Context, r *workflow.Run, intents []string) (string, error) {
		for _, intent := range intents {
			tool := act
			if strings.HasPrefix(intent, "hold") {
				tool = undoable(intent, strings.HasSuffix(intent, "inherited"))
			}
			if _, err := tool.Call(ctx, r, workflow.StepID(intent), intent); err != nil {
				return "", err
			}
		}
		return "", nil
	})
)

func undoable(intent string, inherited bool) workflow.Tool[string, string] {
	return workflow.Tool[string, string]{Name: "act", Compensate: &workflow.Compensation{Tool: "act", Request: "undo-" + intent, Inherited: inherited}}
}

func newScene(t *testing.T, children ...workflow.Workflow) *scene {
	t.Helper()
	s, seen := &scene{TB: t}, map[string]bool{}
	s.env = workflowtest.New(s, append(children, later, now)...)
	s.env.Delay("slow", time.Hour)
	for _, tool := range []string{"act", "slow"} {
		workflowtest.Stub(s.env, tool, func(request string) (string, error) {
			first := !seen[request]
			seen[request] = true
			if first && strings.HasPrefix(request, "declined") {
				return "", errBoom
			}
			s.effects, s.deployed = append(s.effects, request), s.deployed || request == "deploy"
			return request, nil
		})
	}
	return s
}

func (s *scene) Fatalf(format string, args ...any) {
	s.fatal = fmt.Sprintf(format, args...)
	runtime.Goexit()
}

// expect checks a part of the result, error or fatal message of f, and all effects so far.
func (s *scene) expect(want, effects string, f func() (string, error)) {
	s.Helper()
	var (
		got     string
		running sync.WaitGroup
	)
	running.Go(func() {
		result, err := f()
		got = "ok: " + result
		if err != nil {
			got = "failed: " + err.Error()
		}
	})
	running.Wait()
	got += s.fatal
	if !strings.Contains(got, want) || strings.Join(s.effects, " ") != effects {
		s.Errorf("got %q with effects %q, want %q with %q", got, s.effects, want, effects)
	}
}

func (s *scene) run(code body, want, effects string) {
	s.Helper()
	s.expect(want, effects, func() (string, error) { return workflowtest.Run(s.env, workflow.Define("main", code), 0) })
}

func (s *scene) retry(want, effects string) {
	s.Helper()
	s.expect(want, effects, func() (string, error) { return workflowtest.Retry[string](s.env) })
}

// deployLater makes the effect "deploy" after an hour, without the run's code waiting for it.
func deployLater(ctx context.Context, r *workflow.Run) { slow.Start(ctx, r, "deploy", "deploy") }

func numbered(name string, i int) workflow.StepID { return workflow.StepID(fmt.Sprint(name, "-", i)) }
