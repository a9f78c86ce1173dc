package worker_test

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"math"
	"strings"
	"testing"
	"time"

	"github.com/leasehold/leasehold/pkg/protocol"
	"github.com/leasehold/leasehold/pkg/store"
	"github.com/leasehold/leasehold/pkg/workflow"
)

// awaitPayment makes a call for each payment that it gets within the limit, or the call "unpaid".
func awaitPayment[T any](limit time.Duration) workflow.Workflow {
	return code(func(ctx context.Context, r *workflow.Run) error {
		paid := workflow.Signal[T]("paid")
		limited, cancel := workflow.WithTimeout(ctx, r, "limit", limit)
		defer cancel()
		cents, err := paid.Receive(limited, r, "payment")
		if errors.Is(err, context.DeadlineExceeded) {
			return pay(ctx, r, "unpaid")
		}
		_, twice, _ := paid.TryReceive(ctx, r, "again")
		if twice {
			_ = pay(ctx, r, "twice")
		}
		return errors.Join(err, pay(ctx, r, protocol.StepID(fmt.Sprint("paid-", cents))))
	}).workflow()
}

func (s *shop) signalPaid(data string) error {
	_, err := s.operator.SendSignal(s.t.Context(), store.Signal{RunID: s.id, Name: "paid", Key: "event-81", Data: []byte(data)}, store.Actor{Name: "test"})
	return err
}

// misfitShop returns a run that a misfit signal has blocked beyond its timeout.
func misfitShop(t *testing.T) *shop {
	t.Helper()
	s := newShop(t, store.NewTask{})
	s.mustSignal(`"4900"`)
	s.deploy(awaitPayment[int](time.Millisecond))
	if cause := s.blocked("a signal does not fit its type").Cause; !strings.Contains(cause.Summary, "signal paid does not fit") {
		t.Errorf("the cause is %+v", cause)
	}
	return s
}

func (s *shop) mustSignal(data string) {
	s.t.Helper()
	if err := s.signalPaid(data); err != nil {
		s.t.Fatal(err)
	}
}

func TestMisfitSignalFreesItsKeyForACorrection(t *testing.T) {
	t.Parallel()
	s := misfitShop(t)
	s.mustSignal(`4900`)
	s.ends(protocol.RunSucceeded, "paid-4900")
}

func TestMisfitSignalIsReceivedOnceAfterADeploy(t *testing.T) {
	t.Parallel()
	for _, c := range []struct{ resent, want string }{{"", "paid-4900"}, {`"4900"`, "paid-4900"}, {`4950`, "paid-4950"}} {
		t.Run(c.resent, func(t *testing.T) {
			t.Parallel()
			s := misfitShop(t)
			s.deploy(workflow.Define("other", func(context.Context, *workflow.Run, int) (int, error) { return 0, nil }))
			if c.resent != "" {
				s.mustSignal(c.resent)
			}
			s.deploy(awaitPayment[json.Number](time.Millisecond))
			s.ends(protocol.RunSucceeded, c.want)
			if err := s.signalPaid(`1`); !errors.Is(err, protocol.ErrConflict) {
				t.Errorf("the key of the received signal is free: %v", err)
			}
		})
	}
}

func TestContinuedRunDropsItsMisfitSignal(t *testing.T) {
	t.Parallel()
	s := misfitShop(t)
	s.continuePast("a signal does not fit its type")
	s.ends(protocol.RunSucceeded, "unpaid")
}

func TestLongestWaitsParkTheRun(t *testing.T) {
	t.Parallel()
	for step, wf := range map[string]workflow.Workflow{
		"payment": awaitPayment[int](math.MaxInt64),
		"wait":    code(func(ctx context.Context, r *workflow.Run) error { return r.Sleep(ctx, "wait", math.MaxInt64) }).workflow(),
	} {
		for _, task := range []store.NewTask{{}, {Deadline: time.Date(9999, 1, 1, 0, 0, 0, 0, time.UTC)}} {
			s := newShop(t, task)
			s.deploy(wf)
			eventually(t, "a park for centuries", func() bool {
				return s.number(t, `SELECT count(*) FROM leasehold.run_queue WHERE available_at > now() + interval '200 years'`) == 1
			}, func() any { return step })
		}
	}
}
