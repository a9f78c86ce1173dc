//go:build ci

package resume_test

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"os"
	"slices"
	"strconv"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/leasehold/leasehold/internal/loops"
	"github.com/leasehold/leasehold/internal/testutil/ledgertest"
	"github.com/leasehold/leasehold/pkg/protocol"
	"github.com/leasehold/leasehold/pkg/store"
	"github.com/leasehold/leasehold/pkg/tools/functool"
)

const (
	pages    = 100
	pageTime = 100 * time.Millisecond
)

var operator = store.Actor{Name: "test", Reason: "generated"}

// job is the work of one call at the service.
type job struct {
	id protocol.OperationID
	// want is the only right status, or empty once a cancellation may have stopped the call.
	want protocol.OperationStatus
	// fails makes the next page return an error.
	fails atomic.Bool
	// working is held by the attempt that works. It guards written.
	working sync.Mutex
	written int
}

type trial struct {
	*ledgertest.Scene

	t       *testing.T
	jobs    []*job
	senders map[string]*sender
}

func (x *trial) work(ctx context.Context, p *sender) error {
	j := x.jobs[slices.IndexFunc(x.jobs, func(j *job) bool { return j.id == functool.Request(ctx).OperationID })]
	if !j.working.TryLock() {
		x.t.Errorf("two attempts of %s work at once", j.id)
		return errors.New("overlap")
	}
	defer j.working.Unlock()
	page, err := functool.Progress[int](ctx)
	if page > j.written && functool.WhileWanted(ctx).Err() == nil {
		x.t.Errorf("%s goes on from page %d, but has only %d", j.id, page, j.written)
	}
	for wanted := functool.WhileWanted(ctx); err == nil && page < pages; page++ {
		switch loops.Sleep(wanted, pageTime); {
		case p.killed.Load(), j.fails.Swap(false):
			return errors.New("the service has failed")
		case errors.Is(context.Cause(wanted), functool.ErrUnwanted):
			j.written = 0
			return functool.Reject("removed")
		case wanted.Err() != nil:
			return wanted.Err()
		}
		j.written = page + 1 // this discards any later pages of an earlier attempt
		err = functool.SaveProgress(ctx, j.written)
	}
	return err
}

func options() functool.Options {
	return functool.Options{Heartbeat: 6 * time.Second, MaxRequest: pageTime}
}

func (x *trial) start(role string) {
	p := &sender{}
	p.run(x.t, x.Scene, role, newTool(x.t, options(), 3, func(ctx context.Context) error { return x.work(ctx, p) }))
	x.senders[role] = p
}

// act makes one random fault or operator action, and returns its name.
func (x *trial) act(r *rand.Rand) string {
	ctx, role, j := x.t.Context(), []string{"dispatcher", "reconciler"}[r.IntN(2)], x.jobs[r.IntN(len(x.jobs))]
	action := []string{"kill", "deploy", "error", "cancel", "keep", "resend", "switchover"}[r.IntN(7)]
	switch action {
	case "kill":
		x.senders[role].kill(x.t)
		x.start(role)
	case "deploy":
		x.senders[role].stop()
		x.start(role)
	case "error":
		j.fails.Store(true)
	case "cancel", "keep":
		function := map[string]string{"cancel": "cancel_task", "keep": "cancel_keeping_effects"}[action]
		if action == "cancel" || x.Status(j.id) == protocol.OperationPrepared {
			j.want = ""
		}
		x.Exec(`SELECT leasehold.`+function+`(leasehold.run_task(run_id), gen_random_uuid(), 'test', 'generated')
			FROM leasehold.tool_operations WHERE operation_id = $1`, string(j.id))
	case "resend":
		x.resend(j)
	case "switchover":
		seen, _ := strconv.ParseInt(x.Text(`SELECT leasehold.database_incarnation()::text`), 10, 64)
		err := x.Operator.SetGate(ctx, "closed", operator)
		_, unacknowledged := x.Operator.AcknowledgeFailover(ctx,
			store.Acknowledgement{Seen: protocol.Incarnation(seen), Next: protocol.Incarnation(seen + 1), By: operator})
		if err = errors.Join(err, unacknowledged); err != nil {
			x.t.Fatal(err)
		}
	}
	return action
}

// resend tries to authorize a resend, which the database refuses in most states.
func (x *trial) resend(j *job) {
	revision, _ := strconv.ParseInt(x.Column(j.id, "revision"), 10, 64)
	_ = x.Operator.AuthorizeResend(x.t.Context(), j.id, protocol.Revision(revision), true, operator)
}

func TestGeneratedInterruptions(t *testing.T) {
	t.Parallel()
	first, err := strconv.ParseUint(cmp.Or(os.Getenv("SEED"), "1"), 10, 64)
	if err != nil {
		t.Fatalf("SEED: %v", err)
	}
	for seed := first; seed < first+4; seed++ {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			t.Parallel()
			x, r := &trial{Scene: ledgertest.New(t), t: t, senders: map[string]*sender{}}, rand.New(rand.NewPCG(seed, 0))
			for range 5 {
				x.jobs = append(x.jobs, &job{id: x.Plan("export", newTool(t, options(), 1, nil).Capabilities, `{}`)[0], want: protocol.OperationSucceeded})
			}
			x.start("dispatcher")
			x.start("reconciler")
			var actions []string
			for range 12 {
				loops.Sleep(t.Context(), time.Duration(r.Int64N(int64(3*time.Second))))
				actions = append(actions, x.act(r))
			}
			x.judge()
			t.Log(actions, x.Text(`SELECT string_agg(status || ' after ' || attempts, ', ') FROM leasehold.tool_operations`))
		})
	}
}

func (x *trial) judge() {
	ctx, stop := context.WithTimeout(x.t.Context(), 3*time.Minute)
	defer stop()
	for _, j := range x.jobs {
		for !x.Status(j.id).Final() && loops.Sleep(ctx, pageTime) {
			if x.Text(`SELECT (leasehold.stop_of($1) IS NOT NULL)::text`, string(j.id)) == "true" {
				x.resend(j) // keeping the effects has stopped it, and its work must have stayed
			}
			if reason := x.Column(j.id, "attention"); reason != "null" {
				x.t.Fatalf("%s needs an operator: %s", j.id, reason)
			}
		}
		status := x.Status(j.id)
		if !j.working.TryLock() {
			x.t.Fatalf("%s is %s while an attempt works", j.id, status)
		}
		want := 0
		if status == protocol.OperationSucceeded {
			want = pages
		}
		if !status.Final() || j.written != want || j.want != "" && status != j.want {
			x.t.Errorf("%s is %s with %d pages", j.id, status, j.written)
		}
	}
}
