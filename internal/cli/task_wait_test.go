//go:build ci

package cli_test

import (
	"context"
	"encoding/json"
	"errors"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/leasehold/leasehold/internal/cli"
	"github.com/leasehold/leasehold/pkg/client"
	"github.com/leasehold/leasehold/pkg/protocol"
	"github.com/leasehold/leasehold/pkg/store"
)

// endRun ends a run with a payload, or cancels it if kind is empty. With hidden, the run first
// gets an operation that has a hidden field.
func (s *served) endRun(ctx context.Context, run protocol.RunID, kind store.WriteKind, payload string, hidden bool) error {
	if kind == "" {
		return s.Operator.CancelRun(ctx, run, store.Actor{Name: "test"})
	}
	a, err := s.Worker.AcquireLease(ctx, run, protocol.NewOwner(), time.Minute, "test")
	if err != nil {
		return err
	}
	w := store.Write{Lease: a.Lease, Expected: a.Revision, Call: protocol.NewCallID(), Kind: kind, Payload: json.RawMessage(payload), TTL: time.Minute}
	if hidden {
		plan := w
		plan.Kind, plan.StepID, plan.Call = store.WritePlan, "s", protocol.NewCallID()
		plan.Operations = []store.NewOperation{{
			ID: protocol.OperationID("default/" + run.String() + "/s/1"), StepID: "s", EffectVersion: 1, Tool: "pay", Body: []byte(`{}`),
			Digest: protocol.Digest([]byte(`{}`)), Capabilities: []byte(`{"class":"none","hidden":{"result":["/card"]}}`),
		}}
		w.Expected = s.Worker.Commit(ctx, plan).Revision
		s.Succeed("pay")
	}
	return s.Worker.Commit(ctx, w).Err
}

func TestWaitForResultThroughEveryInterface(t *testing.T) {
	t.Parallel()
	s := serve(t)
	ctx, stop := context.WithTimeout(t.Context(), 3*time.Minute)
	defer stop()
	pool := s.DB.Pool(t, "submitter")
	remote, err := client.New(s.url, client.WithToken(tokens["vera"]))
	if err != nil {
		t.Fatal(err)
	}
	is := func(want error) func(error) bool { return func(err error) bool { return errors.Is(err, want) } }
	failed := func(err error) bool {
		e, ok := errors.AsType[*client.FailedError](err)
		return ok && len(e.Failure) > 0 && !strings.Contains(e.Error(), "SECRET")
	}
	encrypted := `{"n":1,"card":{"$sealed":{"v":1,"box":"SECRET","for":"a","mac":"1.` + strings.Repeat("a", 32) + `"}}}`
	for _, c := range []struct {
		id      string
		kind    store.WriteKind
		payload string
		n       int64
		matches func(error) bool
		code    int
		output  string
	}{
		{"a/succeeded", store.WriteComplete, `{"n":9007199254740993}`, 9007199254740993, is(nil), cli.ExitOK, "9007199254740993"},
		{"failed", store.WriteFail, `{"error":"declined"}`, 0, failed, cli.ExitRunFailed, "declined"},
		{"cancelled", "", "", 0, is(client.ErrCancelled), cli.ExitRunCancelled, "was cancelled"},
		{"encrypted", store.WriteComplete, encrypted, 1, is(client.ErrMasked), cli.ExitOK, "$masked"},
		{"hidden-result", store.WriteComplete, `{"n":1,"card":"SECRET"}`, 0, is(client.ErrMasked), cli.ExitOK, "$masked"},
		{"hidden-failure", store.WriteFail, `{"error":"SECRET"}`, 0, failed, cli.ExitRunFailed, "$masked"},
	} {
		task, err := client.Submit(ctx, pool, store.NewTask{TaskID: protocol.TaskID(c.id), Workflow: "w", Input: []byte(`{"b":1.0,"a":"<"}`)})
		if err != nil {
			t.Fatal(err)
		}
		var waiters sync.WaitGroup
		for _, from := range []client.Results{remote, client.Database(pool)} {
			waiters.Go(func() {
				if got, err := client.Wait[struct{ N int64 }](ctx, from, task.TaskID); got.N != c.n || !c.matches(err) {
					t.Errorf("%s from %T: %v, %v", c.id, from, got, err)
				}
			})
		}
		create := []string{"task", "create", "--wait", "-f", s.file("task.yaml", "{task_id: "+c.id+", workflow: w, input: {a: <, b: 1}}")}
		if code, _, said := s.as("otto", append(create, "--timeout", "50ms")...); code != cli.ExitConflict || !strings.Contains(said, "--timeout") {
			t.Errorf("%s while pending: exit code %d, %s", c.id, code, said)
		}
		if err := s.endRun(ctx, task.RunID, c.kind, c.payload, strings.HasPrefix(c.id, "hidden")); err != nil {
			t.Error(err)
			stop()
		}
		waiters.Wait()
		for _, format := range []string{"", "json", "tsv"} {
			code, out, said := s.run(append(create, "--config", s.config, "--output="+format)...)
			remoteCode, remoteOut, _ := s.as("otto", append(create, "--output="+format)...)
			if code != c.code || remoteCode != code || remoteOut != out || !strings.Contains(out+said, c.output) || strings.Contains(out+said, "SECRET") {
				t.Errorf("%s as %q: exit codes %d and %d\n%s%s%s", c.id, format, code, remoteCode, out, said, remoteOut)
			}
		}
	}
	for path, want := range map[string]int{"failed/result": 200, "failed/result?wait=1h": 200, "failed/result?wait=soon": 422, "none/result?wait=9s": 404} {
		if status, out := s.through("api", "/tasks/"+path); status != want {
			t.Errorf("%s: %d %s", path, status, out)
		}
	}
}

func TestFailoverCloseLeavesTheGateOpenDuringASlowSubmission(t *testing.T) {
	t.Parallel()
	s := serve(t)
	if _, err := s.DB.Conn(t, "submitter").Exec(t.Context(), `SET application_name = shop; BEGIN; SELECT leasehold.submit_task('t', 'w')`); err != nil {
		t.Fatal(err)
	}
	s.Until("the transaction is slow", func() bool { return s.Text(`SELECT (age > '1 s')::text FROM leasehold.open_submissions()`) == "true" })
	status, out := s.through("cli", "failover close --reason test --wait 1ms")
	if gate := s.Text(`SELECT leasehold.gate_state()`); status != 409 || !strings.Contains(out, "shop (pid") || gate != "open" {
		t.Errorf("status %d, gate %s: %s", status, gate, out)
	}
}
