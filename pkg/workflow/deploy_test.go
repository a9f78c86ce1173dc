package workflow_test

import (
	"bytes"
	"context"
	"encoding/json"
	"encoding/json/jsontext"
	"fmt"
	"log/slog"
	"strings"
	"testing"
	"time"

	"github.com/leasehold/leasehold/pkg/workflow"
	"github.com/leasehold/leasehold/pkg/workflow/workflowtest"
)

func TestDeploySeesAWaitForASignal(t *testing.T) {
	t.Parallel()
	byAPI := func(ctx context.Context, r *workflow.Run) (string, error) { return act.Call(ctx, r, "pay", "pay") }
	byHand := func(ctx context.Context, r *workflow.Run) (string, error) {
		_, err := signed.Ask(ctx, r, "paid", "Pay, then confirm.").Get(ctx)
		return "by hand", err
	}
	for want, next := range map[string]func(context.Context, *workflow.Run) (string, error){
		"ok: by hand": func(ctx context.Context, r *workflow.Run) (string, error) {
			if patched, _ := r.Patched(ctx, "api"); patched {
				return byAPI(ctx, r)
			}
			return byHand(ctx, r)
		},
		`a recorded wait was skipped (recorded: Signal "paid" named signed; requested: Call`: byAPI,
		`a recorded wait was skipped (recorded: Signal "paid" named signed; requested: Signal`: func(ctx context.Context, r *workflow.Run) (string, error) {
			return workflow.Signal[string]("esigned").Receive(ctx, r, "esigned")
		},
	} {
		s := newScene(t)
		workflowtest.Send(s.env, 2*time.Hour, signed, 1)
		s.run(func(ctx context.Context, r *workflow.Run, _ int) (string, error) {
			deployLater(ctx, r)
			if s.deployed {
				return next(ctx, r)
			}
			return byHand(ctx, r)
		}, want, "deploy")
	}
}

func TestPatchSeesTheParkOfAnOlderRelease(t *testing.T) {
	t.Parallel()
	l := newLedger()
	state := l.state("null")
	state.Awaiting = []string{"paid"}
	succeeded(t, workflow.Execute(t.Context(), workflow.Define("w", func(ctx context.Context, r *workflow.Run, _ int) (bool, error) {
		return r.Patched(ctx, "api")
	}), state, l), "false")
}

type (
	line   struct{ Cents, Count int }
	quote  struct{ Lines []line }
	priced struct{ Lines []struct{ Price, Count int } }
	fewer  struct{ Lines []struct{ Count int } }
	more   struct {
		Lines []line
		Note  string `json:"note"`
		Due   time.Time
	}
	retyped          struct{ Lines []struct{ Cents string } }
	selfDecoding     struct{ Items []line }
	embedding[T any] struct {
		Inner T `json:",embed"`
	}
)

func (*selfDecoding) UnmarshalJSONFrom(d *jsontext.Decoder) error { return d.SkipValue() }

const quoteJSON = `{"Lines":[{"Cents":250,"Count":1}]}`

// readAs reads the quote as a T from one kind of stored value.
func readAs[T any](source string) body {
	return func(ctx context.Context, r *workflow.Run, _ int) (_ string, err error) {
		switch source {
		case "Do":
			_, err = workflow.Do(ctx, r, "quote", func(context.Context) (v T, _ error) { return v, json.Unmarshal([]byte(quoteJSON), &v) })
		case "Call":
			_, err = workflow.Tool[int, T]{Name: "quote"}.Call(ctx, r, "quote", 0)
		case "Child":
			_, err = workflow.Child[int, T]("quote").Call(ctx, r, "quote", 0)
		case "Signal":
			_, err = workflow.Signal[T]("quote").Receive(ctx, r, "quote")
		}
		if err == nil {
			_, err = slow.Call(ctx, r, "deploy", "deploy")
		}
		return "", err
	}
}

func TestRenamedFieldBlocksTheRun(t *testing.T) {
	t.Parallel()
	child := workflow.Define("quote", func(context.Context, *workflow.Run, int) (json.RawMessage, error) { return []byte(quoteJSON), nil })
	for _, source := range []string{"Do", "Call", "Child", "Signal"} {
		for _, c := range []struct {
			next body
			want string
		}{
			{readAs[priced](source), source + ` "quote" with field Lines.*.Cents`},
			{readAs[retyped](source), "with field Lines.Cents as string"},
			{readAs[embedding[priced]](source), "with field Lines.*.Cents"},
			{readAs[embedding[quote]](source), "ok"},
			{readAs[selfDecoding](source), "ok"},
			{readAs[fewer](source), "ok"},
			{readAs[more](source), "ok"},
		} {
			s := newScene(t, child)
			workflowtest.Stub(s.env, "quote", func(int) (json.RawMessage, error) { return []byte(quoteJSON), nil })
			workflowtest.Send(s.env, 0, "quote", json.RawMessage(quoteJSON))
			s.run(func(ctx context.Context, r *workflow.Run, _ int) (string, error) {
				if s.deployed {
					return c.next(ctx, r, 0)
				}
				return readAs[quote](source)(ctx, r, 0)
			}, c.want, "deploy")
		}
	}
}

func withInput[T any]() workflow.Workflow {
	return workflow.Define("w", func(ctx context.Context, r *workflow.Run, _ T) (string, error) { return act.Call(ctx, r, "pay", "pay") })
}

func withCheckpoint[T any]() workflow.Workflow {
	return workflow.Define("w", func(ctx context.Context, r *workflow.Run, _ json.RawMessage) (int, error) {
		if found, err := r.LastCheckpoint(new(T)); found || err != nil {
			return 0, err
		}
		return 0, r.Checkpoint(ctx, new(T))
	})
}

func TestChangedInputOrCheckpointTypeBlocksTheRun(t *testing.T) {
	t.Parallel()
	for _, c := range []struct {
		before, after workflow.Workflow
		want          string
	}{
		{withInput[quote](), withInput[priced](), "the input with field Lines.*.Cents"},
		{withInput[quote](), withInput[retyped](), "with field Lines.Cents as string"},
		{withInput[quote](), withInput[more](), "<nil>"},
		{withInput[more](), withInput[fewer](), "<nil>"},
		{withCheckpoint[quote](), withCheckpoint[priced](), "the checkpoint with field Lines.*.Cents"},
	} {
		l := newLedger()
		workflow.Execute(t.Context(), c.before, l.state(quoteJSON), l)
		state := l.state(quoteJSON)
		state.Checkpoint = []byte(quoteJSON)
		if out := workflow.Execute(t.Context(), c.after, state, l); !strings.Contains(fmt.Sprint(out.Err), c.want) || out.Kind == workflow.Failed {
			t.Errorf("%+v, want %q", out, c.want)
		}
	}
}

func TestAddedZeroFieldsKeepTheRecordedOutcome(t *testing.T) {
	t.Parallel()
	child := workflow.Define("child", func(context.Context, *workflow.Run, json.RawMessage) (int, error) { return 0, nil })
	const before = `{"amount":5,"gift":false,"lines":[{"n":1},{"n":0}]}`
	for after, want := range map[string]string{
		`{"amount":5,"gift":false,"note":"","lines":[{"n":1,"tax":{"rate":0}},{"n":0,"tax":{"rate":0}}]}`: "ok",
		`{"amount":5,"gift":false,"note":"new","lines":[{"n":1},{"n":0}]}`:                                "changed",
		`{"amount":0,"gift":false,"lines":[{"n":1},{"n":0}]}`:                                             "changed",
	} {
		for _, changed := range []string{"request", "compensation", "child"} {
			s := newScene(t, child)
			workflowtest.Stub(s.env, "raw", func(json.RawMessage) (int, error) { return 0, nil })
			s.run(func(ctx context.Context, r *workflow.Run, _ int) (string, error) {
				value := func(name string) json.RawMessage {
					return []byte(map[bool]string{false: before, true: after}[s.deployed && name == changed])
				}
				undo := &workflow.Compensation{Tool: "raw", Request: value("compensation")}
				workflow.Tool[json.RawMessage, int]{Name: "raw", Compensate: undo}.Call(ctx, r, "call", value("request"))
				child.Call(ctx, r, "child", value("child"))
				return slow.Call(ctx, r, "deploy", "deploy")
			}, want, "deploy")
		}
	}
}

func TestLoggerIsSilentOnReplay(t *testing.T) {
	t.Parallel()
	l, logged := newLedger(), &bytes.Buffer{}
	for steps := range 3 {
		state := l.state("0")
		state.Logger = slog.New(slog.NewTextHandler(logged, nil))
		workflow.Execute(t.Context(), workflow.Define("w", func(ctx context.Context, r *workflow.Run, _ int) (int, error) {
			log := r.Logger().With("order", 41)
			for i := range steps + 1 {
				log.InfoContext(ctx, "paying", "part", i)
				act.Call(ctx, r, numbered("pay", i), "pay")
			}
			return 0, nil
		}), state, l)
	}
	if text := logged.String(); strings.Count(text, "\n") != 3 || !strings.Contains(text, "task_id=task order=41 part=2") {
		t.Errorf("logged:\n%s", text)
	}
}
