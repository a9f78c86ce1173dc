package worker_test

import (
	"context"
	"errors"
	"fmt"
	"math"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/leasehold/leasehold/internal/control"
	"github.com/leasehold/leasehold/pkg/protocol"
	"github.com/leasehold/leasehold/pkg/store"
	"github.com/leasehold/leasehold/pkg/tools"
	"github.com/leasehold/leasehold/pkg/workflow"
)

type order struct {
	Cents int               `json:"cents"`
	Notes map[string]string `json:"notes,omitempty"`
}

func charge(ctx context.Context, r *workflow.Run, step protocol.StepID, tool string, o order) error {
	_, err := workflow.Tool[order, order]{Name: tool}.Call(ctx, r, step, o)
	return err
}

// blocked waits until the run is blocked with the texts, and returns it as an operator sees it.
func (s *shop) blocked(texts ...string) (view store.RunView) {
	s.t.Helper()
	s.shows(append(texts, "blocked: ")...)
	eventually(s.t, "the cause", func() bool {
		view, _ = control.New(s.operator, control.Options{}).GetRun(s.t.Context(), s.id)
		return view.BlockedDetail != nil
	}, func() any { return view })
	return view
}

func TestEachPermissionToContinueIsKept(t *testing.T) {
	t.Parallel()
	release := func(o order) workflow.Workflow {
		return code(func(ctx context.Context, r *workflow.Run) error {
			return errors.Join(charge(ctx, r, "a", "echo", o), charge(ctx, r, "b", "echo", o), r.Sleep(ctx, "wait", time.Hour))
		}).workflow()
	}
	s := newShop(t, store.NewTask{})
	s.deploy(release(order{1, map[string]string{"gift": "no"}}))
	s.sleeps("wait")
	s.deploy(release(order{2, map[string]string{"gift": "no", "ann@example.com": "x"}}))
	for _, step := range []string{`\"a\"`, `\"b\"`} {
		view := s.blocked(step)
		if want := []string{"/cents", "/notes/*"}; !slices.Equal(view.BlockedDetail.Fields, want) || !strings.Contains(view.Cause.Summary, "in /cents") {
			t.Errorf("the fields are %q, and the cause is %+v", view.BlockedDetail.Fields, view.Cause)
		}
		s.continuePast("the request changed")
	}
	s.ends(protocol.RunSucceeded, "a", "b")
}

func TestChangedChildNamesItsFields(t *testing.T) {
	t.Parallel()
	release := func(cents int) workflow.Workflow {
		return code(func(ctx context.Context, r *workflow.Run) error {
			_, err := workflow.Child[order, int]("elsewhere").Call(ctx, r, "child", order{Cents: cents})
			return err
		}).workflow()
	}
	s := newShop(t, store.NewTask{})
	s.deploy(release(1))
	s.shows("waiting for 1 child")
	s.exec(`INSERT INTO leasehold.run_queue (run_id, workflow, queue, priority, available_at, ready) SELECT run_id, workflow, queue, priority, now() + interval '1 hour', false
		FROM leasehold.agent_runs WHERE workflow = 'w' ON CONFLICT DO NOTHING`)
	s.deploy(release(2))
	if fields := s.blocked("the child changed").BlockedDetail.Fields; !slices.Equal(fields, []string{"/cents"}) {
		t.Errorf("the fields are %q", fields)
	}
}

func TestRollbackIgnoresADoThatRanAheadOfARecordedCall(t *testing.T) {
	t.Parallel()
	five := func(context.Context) (int, error) { return 5, nil }
	release := func(taxes bool) workflow.Workflow {
		return code(func(ctx context.Context, r *workflow.Run) (err error) {
			var tax int
			if taxes {
				tax, err = workflow.Do(ctx, r, "tax", five)
			}
			err = errors.Join(err, charge(ctx, r, "charge", "echo", order{Cents: 100 + tax}), r.Sleep(ctx, "wait", time.Hour))
			_, late := workflow.Do(ctx, r, "receipt", five)
			return errors.Join(err, late)
		}).workflow()
	}
	s := newShop(t, store.NewTask{})
	s.deploy(release(false))
	s.sleeps("wait")
	s.deploy(release(true))
	s.blocked("the request changed")
	s.deploy(release(false))
	s.ends(protocol.RunSucceeded, "charge")
}

func TestCallOfARenamedToolNeedsPermissionToRepeat(t *testing.T) {
	t.Parallel()
	s := newShop(t, store.NewTask{})
	release := func(tool string, greets bool) workflow.Workflow {
		s.cfg.Tools = map[string]tools.Capabilities{"echo": s.cfg.Tools["echo"], tool: s.cfg.Tools["echo"]}
		return code(func(ctx context.Context, r *workflow.Run) (err error) {
			if greets {
				err = charge(ctx, r, "greet", "echo", order{})
			}
			// The shop serves only "echo", so this call stays open.
			workflow.Tool[order, order]{Name: tool}.Start(ctx, r, protocol.StepID(tool), order{Cents: 1})
			return errors.Join(err, r.Sleep(ctx, "wait", time.Hour))
		}).workflow()
	}
	s.deploy(release("bill", false))
	s.sleeps("wait")
	s.deploy(release("invoice", true))

	view := s.blocked("greet")
	if d := view.BlockedDetail; d.Repeats || len(d.Skips) != 1 || !strings.Contains(view.Cause.Advice, `send Call "greet"`) ||
		!strings.Contains(view.Cause.Advice, string(d.Skips[0].OperationID)) {
		t.Errorf("the detail is %+v, and the advice %q", d, view.Cause.Advice)
	}
	s.continuePast("a recorded call was skipped")

	// That permission has named another call.
	seen := *s.blocked("invoice").Blocked
	if err := s.operator.ContinueRun(t.Context(), s.id, seen, operator); !errors.Is(err, protocol.ErrNotAllowed) {
		t.Fatalf("continuing without the permission to repeat: %v", err)
	}
	if err := s.operator.ContinueRunWithRepeat(t.Context(), s.id, seen, operator); err != nil {
		t.Fatal(err)
	}
	eventually(t, "the repeat", func() bool {
		return s.number(t, `SELECT count(*) FROM leasehold.tool_operations WHERE tool_name = 'invoice'`) == 1
	}, func() any { return nil })
}

func TestEachRenamedCallNeedsItsOwnPermission(t *testing.T) {
	t.Parallel()
	release := func(a, b protocol.StepID) workflow.Workflow {
		return code(func(ctx context.Context, r *workflow.Run) error {
			return errors.Join(charge(ctx, r, a, "echo", order{Cents: 1}), charge(ctx, r, b, "echo", order{Cents: 2}), r.Sleep(ctx, "wait", time.Hour))
		}).workflow()
	}
	s := newShop(t, store.NewTask{})
	s.deploy(release("a", "b"))
	s.sleeps("wait")
	s.deploy(release("first", "second"))
	s.continuePast("a recorded call is requested under another step id")
	if sends := s.blocked("second").BlockedDetail.Sends; !strings.Contains(sends, `"second"`) {
		t.Errorf("the run would send %s", sends)
	}
}

func TestContinuedInputIsLeftToTheWorkerThatWroteItsNewField(t *testing.T) {
	t.Parallel()
	type withCursor struct{ Page, Cursor int }
	s := newShop(t, store.NewTask{Input: []byte(`{}`)})
	s.deploy(workflow.Define("w", func(context.Context, *workflow.Run, withCursor) (int, error) {
		s.exec(`INSERT INTO leasehold.queue_pauses (queue, actor, reason) VALUES ('default', 'test', 'hand over') ON CONFLICT DO NOTHING`)
		return 0, workflow.ContinueAsNew(withCursor{1, 7})
	}))
	s.follow(2)
	s.cfg.Name = "older"
	s.deploy(workflow.Define("w", func(ctx context.Context, r *workflow.Run, _ byPage) (int, error) { return 0, pay(ctx, r, "older") }))
	// The writer is alive, but takes no run.
	s.exec(`INSERT INTO leasehold.worker_reports VALUES (gen_random_uuid(), 'test', '', '{w}', '{default}', '{}', 1, now(), now() + interval '1 hour');
		DELETE FROM leasehold.queue_pauses`)
	s.shows("waiting for a worker whose input type has field Cursor")
	s.exec(`DELETE FROM leasehold.worker_reports WHERE name = 'test'`)
	s.blocked("the input with field Cursor", "without that field")
	s.continuePast("the recorded input does not fit its type")
	s.ends(protocol.RunSucceeded, "older")
}

func TestContinuedInputMayLoseAFieldThatIsZero(t *testing.T) {
	t.Parallel()
	s := newShop(t, store.NewTask{Input: []byte(`{}`)})
	s.deploy(workflow.Define("w", func(_ context.Context, _ *workflow.Run, in struct{ Page, Cursor int }) (int, error) {
		s.exec(`INSERT INTO leasehold.queue_pauses (queue, actor, reason) VALUES ('default', 'test', 'hand over') ON CONFLICT DO NOTHING`)
		return 0, workflow.ContinueAsNew(in)
	}))
	s.follow(2)
	s.deploy(workflow.Define("w", func(ctx context.Context, r *workflow.Run, _ byPage) (int, error) { return 0, pay(ctx, r, "older") }))
	s.exec(`DELETE FROM leasehold.queue_pauses`)
	s.ends(protocol.RunSucceeded, "older")
}

// bugs are the programming errors of a Go workflow. Each returns the workflow's result.
var bugs = map[string]func(context.Context, *workflow.Run) (float64, error){
	"a runtime error": func(_ context.Context, r *workflow.Run) (float64, error) { return []float64{}[len(r.TaskID())], nil },
	"a call's request does not fit JSON": func(ctx context.Context, r *workflow.Run) (float64, error) {
		return workflow.Tool[float64, float64]{Name: "echo"}.Call(ctx, r, "ship", math.NaN())
	},
	"the input of another run does not fit JSON": func(context.Context, *workflow.Run) (float64, error) {
		return 0, workflow.ContinueAsNew(math.NaN())
	},
	"the workflow's result does not fit JSON": func(context.Context, *workflow.Run) (float64, error) { return math.NaN(), nil },
}

func chargedThen(rest func(context.Context, *workflow.Run) (float64, error)) workflow.Workflow {
	return workflow.Define("w", func(ctx context.Context, r *workflow.Run, _ struct{}) (float64, error) {
		if err := chargeAndSleep(original)(ctx, r); err != nil {
			return 0, err
		}
		return rest(ctx, r)
	})
}

func corrected(context.Context, *workflow.Run) (float64, error) { return 0, nil }

func TestBugBlocksARunThatWouldBeUndone(t *testing.T) {
	t.Parallel()
	for kind, bug := range bugs {
		t.Run(kind, func(t *testing.T) {
			t.Parallel()
			s := redeployed(t, chargedThen(bug))
			view := s.blocked("the code has a bug: " + kind)
			if view.Attempts > 1 || view.BlockedDetail.Error == "" {
				t.Errorf("after %d attempts, the detail is %+v", view.Attempts, view.BlockedDetail)
			}
			if err := s.operator.ContinueRunWithRepeat(t.Context(), s.id, *view.Blocked, operator); !errors.Is(err, protocol.ErrNotAllowed) {
				t.Errorf("continuing past a bug: %v", err)
			}
			s.deploy(chargedThen(corrected))
			s.ends(protocol.RunSucceeded, "charge")
		})
	}
}

func TestStepWithAJournaledBugRunsAgainAfterAFix(t *testing.T) {
	t.Parallel()
	var fixed atomic.Bool
	s := redeployed(t, chargedThen(func(ctx context.Context, r *workflow.Run) (float64, error) {
		return workflow.Step(ctx, r, "quote", workflow.Policy{Attempts: 1}, func(ctx context.Context) (float64, error) {
			if fixed.Load() {
				return 0, nil
			}
			return bugs["a runtime error"](ctx, r)
		})
	}))
	if traceback := s.blocked("a runtime error").BlockedDetail.Traceback; !strings.Contains(traceback, "deploy_test.go") {
		t.Errorf("the traceback is %q", traceback)
	}
	fixed.Store(true)
	s.ends(protocol.RunSucceeded, "charge")
}

// JSON can write a value of an interface type, but can read back only nil. These runs have nothing to undo.
func TestRollbackFreesEveryRunWhoseResultCouldNotBeReadBack(t *testing.T) {
	t.Parallel()
	type function = func(context.Context) (fmt.Stringer, error)
	steps := map[string]func(context.Context, *workflow.Run, function) (fmt.Stringer, error){
		"Do": func(ctx context.Context, r *workflow.Run, fn function) (fmt.Stringer, error) {
			return workflow.Do(ctx, r, "delay", fn)
		},
		"Step": func(ctx context.Context, r *workflow.Run, fn function) (fmt.Stringer, error) {
			return workflow.Step(ctx, r, "delay", workflow.Policy{Attempts: 1}, fn)
		},
	}
	for name, step := range steps {
		release := func(delay fmt.Stringer) workflow.Workflow {
			return code(func(ctx context.Context, r *workflow.Run) error {
				_, err := step(ctx, r, func(context.Context) (fmt.Stringer, error) { return delay, nil })
				return err
			}).workflow()
		}
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			s := newShop(t, store.NewTask{})
			s.deploy(release(time.Second))
			s.blocked("cannot be read back")
			s.deploy(release(nil))
			s.ends(protocol.RunSucceeded)
		})
	}
}

func TestBugInAChildBlocksIfAnAncestorWouldBeUndone(t *testing.T) {
	t.Parallel()
	s := newShop(t, store.NewTask{Input: []byte(`2`)})
	s.deploy(workflow.Define("w", func(ctx context.Context, r *workflow.Run, depth int) (float64, error) {
		if depth == 0 {
			return math.NaN(), nil
		}
		if depth == 2 {
			undo := &workflow.Compensation{Tool: "echo", Request: "refund"}
			_, _ = workflow.Tool[int, int]{Name: "echo", Compensate: undo}.Call(ctx, r, "charge", 1)
		}
		return workflow.Child[int, float64]("w").Call(ctx, r, "child", depth-1)
	}))
	s.follow(3)
	s.blocked("the code has a bug")
}

func TestOtherFailuresAreNotBlocked(t *testing.T) {
	t.Parallel()
	for name, wf := range map[string]workflow.Workflow{
		"an unreadable result that the code makes final": workflow.Define("w", func(ctx context.Context, r *workflow.Run, _ struct{}) (float64, error) {
			if err := r.Sleep(ctx, "cool-off", time.Hour); err != nil {
				return 0, err
			}
			_, err := workflow.Do(ctx, r, "delay", func(context.Context) (fmt.Stringer, error) { return time.Second, nil })
			return 0, workflow.Fail(err)
		}),
		"no undo": workflow.Define("w", func(ctx context.Context, r *workflow.Run, _ struct{}) (float64, error) {
			return math.NaN(), errors.Join(charge(ctx, r, "charge", "echo", order{}), r.Sleep(ctx, "cool-off", time.Hour))
		}),
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			s := newShop(t, store.NewTask{})
			s.deploy(wf)
			s.sleeps("cool-off")
			s.deploy(wf)
			s.shows(`"status":"failed"`)
		})
	}
}
