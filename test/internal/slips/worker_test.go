package slips_test

import (
	"context"
	"encoding/json"
	"errors"
	"io"
	"net/url"
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"

	"golang.org/x/sync/errgroup"

	"github.com/leasehold/leasehold/internal/control"
	"github.com/leasehold/leasehold/pkg/protocol"
	"github.com/leasehold/leasehold/pkg/runner"
	"github.com/leasehold/leasehold/pkg/store"
	"github.com/leasehold/leasehold/pkg/tools"
	"github.com/leasehold/leasehold/pkg/tools/functool"
	"github.com/leasehold/leasehold/pkg/workflow"
	"github.com/leasehold/leasehold/test/internal/slips"
	"github.com/leasehold/leasehold/test/lab"
	"github.com/leasehold/leasehold/test/lab/labtest"
)

// The kit parks a run at each wait, so only a worker can be inside a call when its errgroup is cancelled.
func TestErrgroupCancelsNoCall(t *testing.T) {
	t.Parallel()
	var s shop
	ship := functool.Define("ship", functool.Options{}, s.act)
	registered := make(chan struct{})
	var executions atomic.Int32
	p := s.afterCharge(func(ctx context.Context, run *workflow.Run, in slips.Item) error {
		group, ctx := errgroup.WithContext(ctx)
		group.Go(func() error {
			_, err := ship.Call(ctx, run, "a", in)
			return err
		})
		if executions.Add(1) == 1 {
			<-registered
			group.Go(func() error { return run.Sleep(ctx, "beside", 0) })
		}
		return group.Wait()
	})
	w := labtest.New(t, &programs)
	s.start(t, w, p, nil, runner.RoleDispatcher)
	p.Tools = s.tools()
	s.start(t, w, p, nil, runner.RoleWorker)
	run := submit(w, "order", "true")
	w.UntilOp(lab.OpID(run, "a"), protocol.OperationPrepared)
	close(registered)
	w.Until("the run is tried again", func() bool { return executions.Load() > 1 })
	s.start(t, w, p, nil, runner.RoleDispatcher)
	w.UntilRun(run, protocol.RunSucceeded)
	s.expectEffects(t, "order", "a")
}

// runOrder starts all roles, and a task "order" that calls next after an undoable charge.
func (s *shop) runOrder(t *testing.T, next func(context.Context, *workflow.Run, slips.Item) error) *lab.World {
	t.Helper()
	w, p := labtest.New(t, &programs), s.afterCharge(next)
	p.Tools = s.tools()
	submit(w, "order", "true")
	s.start(t, w, p, nil)
	return w
}

func TestConcurrentUseKeepsItsAttempts(t *testing.T) {
	t.Parallel()
	var executions atomic.Int32
	w := new(shop).runOrder(t, func(ctx context.Context, run *workflow.Run, _ slips.Item) (err error) {
		if executions.Add(1) == 1 {
			_, err = workflow.Do(ctx, run, "outer", func(ctx context.Context) (int, error) { return 0, run.Sleep(ctx, "inner", 0) })
		}
		return err
	})
	slips.Slip{Name: "order"}.ExpectFirstOutcome(w)
}

// A worker returns this error only after five minutes of waiting for the tool.
func TestUnknownToolIsABug(t *testing.T) {
	t.Parallel()
	w := new(shop).runOrder(t, func(context.Context, *workflow.Run, slips.Item) error { return workflow.Fail(workflow.ErrUnknownTool) })
	slips.Slip{Name: "order", Blocks: "a tool that no process has"}.ExpectFirstOutcome(w)
}

func TestCorrectedIDIsNotSentAfterItsFallback(t *testing.T) {
	t.Parallel()
	var (
		s           shop
		fixed, done atomic.Bool
	)
	ship := workflow.Tool[slips.Item, slips.Item]{Name: "ship"}
	w := s.runOrder(t, func(ctx context.Context, run *workflow.Run, in slips.Item) error {
		id := workflow.StepID("New York")
		if fixed.Load() {
			id = workflow.SafeID("New York")
			defer done.Store(true)
		}
		_, err := ship.Start(ctx, run, id, in).Get(ctx)
		if err != nil {
			in.Name = "fallback"
			_, failed := ship.Call(ctx, run, "fallback", in)
			return errors.Join(err, failed)
		}
		return nil
	})
	slips.Slip{Name: "order", Blocks: "a step id is invalid"}.ExpectFirstOutcome(w)
	fixed.Store(true)
	w.Until("the corrected code has run", done.Load)
	s.expectEffects(t, "order", "fallback")
}

func TestAdviceAfterAMisfitRequestLeadsOut(t *testing.T) {
	t.Parallel()
	type release struct {
		field   string
		version protocol.EffectVersion
	}
	var (
		s        shop
		deployed atomic.Pointer[release]
	)
	deployed.Store(&release{field: "Title"})
	w := s.runOrder(t, func(ctx context.Context, run *workflow.Run, in slips.Item) error {
		code := deployed.Load()
		ship := workflow.Tool[map[string]string, slips.Item]{Name: "ship", Version: code.version}
		_, err := ship.Call(ctx, run, "a", map[string]string{"Task": in.Task, code.field: in.Name})
		return err
	})
	run := w.ActiveRun("order")
	expectAdvice := func(summary string) {
		t.Helper()
		var view store.RunView
		w.Until("the cause says: "+summary, func() bool {
			view, _ = control.New(w.Operator, control.Options{}).GetRun(w.Ctx, run)
			return view.Cause != nil && strings.Contains(view.Cause.Summary, summary)
		})
		if advice := view.Cause.Advice; !strings.Contains(advice, `raise the version of call "a"`) || strings.Contains(advice, "Roll back") {
			t.Errorf("%s: the advice is %q", summary, advice)
		}
	}
	expectAdvice("does not fit the input type")
	deployed.Store(&release{field: "Name"})
	expectAdvice("the request changed")
	deployed.Store(&release{field: "Name", version: 2})
	w.UntilRun(run, protocol.RunSucceeded)
	s.expectEffects(t, "order", "a")
}

func TestFailureAfterAHandledBugIsUndone(t *testing.T) {
	t.Parallel()
	w := new(shop).runOrder(t, func(ctx context.Context, run *workflow.Run, _ slips.Item) error {
		_ = workflow.Publish(ctx, run, "status", "not a name", 1)
		return workflow.Fail(run.Sleep(ctx, "think", 0))
	})
	w.UntilRun(w.ActiveRun("order"), protocol.RunFailed)
}

func TestErrorsOfAWorkflowKeepNoSecret(t *testing.T) {
	t.Parallel()
	var s shop
	secret := tools.Secret{File: filepath.Join(t.TempDir(), "key")}
	if err := os.WriteFile(secret.File, []byte("hunter2"), 0o600); err != nil {
		t.Fatal(err)
	}
	read := func(ctx context.Context) (int, error) {
		key, _ := secret.Read(ctx)
		return 0, workflow.Fail(&url.Error{Op: "Get", URL: "/rates/key=" + key, Err: io.EOF})
	}
	w := s.runOrder(t, func(ctx context.Context, run *workflow.Run, _ slips.Item) error {
		if _, err := workflow.Step(ctx, run, "handled", workflow.Policy{}, read); !errors.Is(err, io.EOF) {
			t.Errorf("the step's error is %v", err)
		}
		_ = run.Sleep(ctx, "later", 0)
		_, err := read(ctx)
		return err
	})
	w.UntilRun(w.ActiveRun("order"), protocol.RunFailed)
	kept := w.Text(`SELECT string_agg(payload::text, ' ') FROM leasehold.run_journal`) + s.logged()
	if strings.Contains(kept, "hunter2") || !strings.Contains(kept, "key=***") {
		t.Errorf("the journal and the log have: %s", kept)
	}
}

// linkError has a URL that is data for the workflow, and not part of its message.
type linkError struct{ Link string }

func (*linkError) Error() string { return "the customer must confirm" }

func TestErrorsKeepNoQueryValueOrMapKey(t *testing.T) {
	t.Parallel()
	var s shop
	leak := func(context.Context) (int, error) {
		return 0, errors.Join(
			&url.Error{Op: "Get", URL: "https://rates.example/v1?api_key=hunter2", Err: io.EOF},
			json.Unmarshal([]byte(`{"hunter2":"x"}`), new(map[string]int)))
	}
	quota := errors.New("see https://rates.example/help?topic=quota")
	rates := functool.Define("rates", functool.Options{}, func(ctx context.Context, _ int) (int, error) {
		_, err := leak(ctx)
		return 0, functool.Reject(err.Error())
	})
	p := s.afterCharge(func(ctx context.Context, run *workflow.Run, _ slips.Item) error {
		failing := func(id protocol.StepID, err error) error {
			_, err = workflow.Do(ctx, run, id, func(context.Context) (int, error) { return 0, err })
			return err
		}
		_, leaked := leak(ctx)
		link, _ := errors.AsType[*linkError](failing("link", &linkError{"https://pay.example/?session=7"}))
		if _, ok := errors.AsType[*url.Error](failing("get", leaked)); !ok || !errors.Is(failing("quota", quota), quota) ||
			link == nil || link.Link != "https://pay.example/?session=7" {
			t.Errorf("the workflow cannot handle its errors; the link is %+v", link)
		}
		if _, err := rates.Call(ctx, run, "tool", 1); !errors.As(err, new(*workflow.CallError)) {
			return err
		}
		return workflow.Fail(leaked)
	})
	p.Tools = append(p.Tools, rates.Factory())
	w := labtest.New(t, &programs)
	submit(w, "order", "true")
	s.start(t, w, p, nil)
	w.UntilRun(w.ActiveRun("order"), protocol.RunFailed)
	for name, kept := range map[string]string{
		"failure":  w.Text(`SELECT string_agg(failure::text, ' ') FROM leasehold.agent_runs`),
		"journal":  w.Text(`SELECT string_agg(payload::text, ' ') FROM leasehold.run_journal`),
		"result":   w.Text(`SELECT result::text FROM leasehold.tool_operations WHERE tool_name = 'rates'`),
		"evidence": w.Text(`SELECT string_agg(j::text, ' ') FROM leasehold.operation_journal j`),
		"log":      s.logged(),
	} {
		if strings.Contains(kept, "hunter2") || !strings.Contains(kept, "api_key=***") {
			t.Errorf("the %s has: %s", name, kept)
		}
	}
}

func TestManyNewOptionalFieldsAreFree(t *testing.T) {
	t.Parallel()
	var (
		s          shop
		executions atomic.Int32
	)
	ship := functool.Define("ship", functool.Options{}, func(_ context.Context, in map[int]*string) (int, error) { return len(in), nil })
	p := s.afterCharge(func(ctx context.Context, run *workflow.Run, _ slips.Item) error {
		first, request := executions.Add(1) == 1, map[int]*string{}
		for field := range map[bool]int{true: 11, false: 16}[first] {
			request[100+field] = nil
		}
		if _, err := ship.Call(ctx, run, "a", request); err != nil || !first {
			return err
		}
		return errors.New("the next release replays this")
	})
	p.Tools = append(p.Tools, ship.Factory())
	w := labtest.New(t, &programs)
	submit(w, "order", "true")
	s.start(t, w, p, nil)
	slips.Slip{Name: "order"}.ExpectFirstOutcome(w)
}
