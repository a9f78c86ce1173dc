package worker_test

import (
	"context"
	"errors"
	"testing"
	"time"

	"github.com/leasehold/leasehold/internal/tool/rules"
	"github.com/leasehold/leasehold/pkg/store"
	"github.com/leasehold/leasehold/pkg/workflow"
)

func TestWorkerThatReportsNothingAppliesTheStoredRules(t *testing.T) {
	t.Parallel()
	b := setup(t)
	st := b.open(t, "worker", 4)
	report := rules.Report{Role: "worker", Tools: map[string]rules.Tool{
		"echo": {Protected: []rules.Field{{Part: "request", Field: "", Action: "encrypt"}}},
	}}
	if _, err := rules.On(st.Pool()).NewProcess("other", report).Report(t.Context(), time.Minute); err != nil {
		t.Fatal(err)
	}
	ended := make(chan error, 1)
	b.start(t, fast(), st, workflow.Define("encrypt", func(ctx context.Context, r *workflow.Run, _ struct{}) (bool, error) {
		return workflow.Do(ctx, r, "request", func(context.Context) (bool, error) {
			_, err := r.Encrypt("pay", "echo", []byte(`"4242"`))
			select {
			case ended <- err:
			default:
			}
			return true, err
		})
	}))
	b.create(t, store.NewTask{Workflow: "encrypt"})
	select {
	case err := <-ended:
		if _, parked := errors.AsType[*workflow.Stopped](err); !parked {
			t.Errorf("a worker without keys did not park the run: %v", err)
		}
	case <-time.After(limit):
		t.Fatal("the run did not start")
	}
}
