//go:build suite

package acceptance_test

import (
	"cmp"
	"fmt"
	"strings"
	"testing"

	"github.com/leasehold/leasehold/pkg/protocol"
	"github.com/leasehold/leasehold/pkg/store"
	"github.com/leasehold/leasehold/pkg/tools"
	"github.com/leasehold/leasehold/test/lab"
)

// classes lists the tool classes. The class alone determines how an operation is recovered after a
// crash.
var classes = []tools.Class{
	tools.ClassIdempotencyKey, tools.ClassDeterministicID, tools.ClassOperationQuery, tools.ClassNone,
}

// crashFixture is a dispatcher that the test will kill, with one run for each tool class.
type crashFixture struct {
	w     *lab.World
	f     *lab.Tool
	net   *lab.Proxy // between the first dispatcher and the database
	first *lab.Process
	runs  map[tools.Class]protocol.RunID
}

func (s crashFixture) op(c tools.Class) protocol.OperationID { return lab.OpID(s.runs[c], string(c)) }

// newCrashFixture submits the runs and starts the dispatcher. The service deduplicates requests,
// and calls committed after each effect.
func newCrashFixture(t *testing.T, committed func(*lab.Arrival)) crashFixture {
	t.Helper()
	s := crashFixture{w: newWorld(t), f: lab.NewTool(t), runs: map[tools.Class]protocol.RunID{}}
	s.net = lab.NewProxy(t, s.w.DB.DSN("dispatcher"))
	s.f.Change(func(f *lab.Tool) { f.Dedup, f.Committed = true, committed })
	for _, class := range classes {
		// The timeout must let all four calls be in flight together.
		s.w.AddTool(string(class), s.f, class, func(cfg map[string]any) {
			cfg["timeout"] = "1500ms"
			cfg["capabilities"].(map[string]any)["max_request"] = "1500ms"
		})
		s.runs[class] = s.w.Submit(store.NewTask{Input: lab.Plan(lab.Step{ID: string(class), Tool: string(class)})})
	}
	s.first = s.w.Start("dispatcher", lab.Named("dispatcher-1"), lab.Through(s.net.Through(s.w.DB.DSN("dispatcher"))),
		lab.Set("dispatcher.claim_ttl", "3s")).Ready()
	return s
}

// killDispatcher kills the first dispatcher and discards its undelivered traffic.
func (s crashFixture) killDispatcher() {
	s.first.Kill()
	s.net.Reset(nil)
	s.net.Restore()
}

// recover starts a second dispatcher and a reconciler. It waits until every operation is final or
// needs manual review.
func (s crashFixture) recover() {
	s.w.T.Helper()
	s.w.Start("dispatcher", lab.Named("dispatcher-2"))
	s.w.Start("reconciler")
	for _, class := range classes {
		s.w.Until(fmt.Sprintf("the operation of class %s is final or needs manual review", class), func() bool {
			op := s.w.Op(s.op(class))
			return op.Status == "succeeded" || op.Status == "failed_final" || op.Attention != ""
		})
	}
}

// checkLedgers compares the ledger with the service's. If undecidable is set, the operation of
// class none must be unknown.
func (s crashFixture) checkLedgers(t *testing.T, e *evidence, undecidable bool) {
	t.Helper()
	for _, class := range classes {
		op, id := s.w.Op(s.op(class)), s.op(class)
		arrivals, effects := s.f.Arrivals(id), s.f.Effects(id)
		if effects != 1 {
			t.Errorf("%s: %d effects", class, effects)
		}
		if class == tools.ClassNone && undecidable {
			if op.Status != "unknown" || op.Attention == "" || arrivals != 1 {
				t.Errorf("%s: %+v, %d arrivals", class, op, arrivals)
			}
		} else if op.Status != "succeeded" || op.RemoteID != "r-"+string(id) {
			t.Errorf("%s: %+v", class, op)
		} else {
			s.w.UntilRun(s.runs[class], protocol.RunSucceeded)
		}
		if (class == tools.ClassOperationQuery || class == tools.ClassNone) && arrivals != 1 {
			t.Errorf("%s: sent %d times", class, arrivals)
		}
		e.observe(string(class), fmt.Sprintf("%s by %s, %d effect(s) of %d arrival(s)", op.Status, cmp.Or(op.ResolvedBy, "none"), effects, arrivals))
	}
}

// Experiment E: a dispatcher that dies between a remote success and its local record causes no
// second effect. If the tool has a key or a query, the operation succeeds with exactly one effect.
// Otherwise it stays unknown for manual review, and is never resent.
func TestE_DispatcherKilledBeforeResponseCausesOneEffect(t *testing.T) {
	t.Parallel()
	e := experiment(t, "E", "SIGKILL of the dispatcher after the effect, before the answer",
		"one effect each; class none stays unknown, sent once")
	died := make(chan struct{})
	s := newCrashFixture(t, func(a *lab.Arrival) {
		if a.Client == "dispatcher-1" {
			a.Wait(died)
			a.Drop()
		}
	})
	s.w.Start("worker")
	s.untilEffects()
	s.killDispatcher()
	close(died)
	s.recover()
	s.allowTimeForResend(t)
	s.checkLedgers(t, e, true)
}

// untilEffects waits until the service has an effect for every class.
func (s crashFixture) untilEffects() {
	s.w.T.Helper()
	s.w.Until("every effect is there", func() bool {
		for _, class := range classes {
			if s.f.Effects(s.op(class)) != 1 {
				return false
			}
		}
		return true
	})
}

// allowTimeForResend runs another task to its end, which gives the system time to make a forbidden
// resend.
func (s crashFixture) allowTimeForResend(t *testing.T) {
	t.Helper()
	rounds := func() int64 {
		return s.w.Number(`SELECT count(*) FROM leasehold.operation_journal`)
	}
	before := rounds()
	after := s.w.Submit(store.NewTask{Input: lab.Chain(string(tools.ClassNone), 5)})
	s.w.UntilRun(after, protocol.RunSucceeded)
	if rounds() <= before {
		t.Error("nothing happened meanwhile")
	}
}

func TestE_DispatcherKilledBeforeStoringResultCausesOneEffect(t *testing.T) {
	t.Parallel()
	e := experiment(t, "E", "SIGKILL of the dispatcher after the answer, before its record",
		"one effect each; class none stays unknown, sent once")
	responded := make(chan struct{})
	s := newCrashFixture(t, func(a *lab.Arrival) {
		if a.Client == "dispatcher-1" {
			a.Wait(responded)
		}
	})
	s.w.Start("worker")
	s.untilEffects()
	s.net.BlackHole()
	close(responded)
	s.w.Until("the dispatcher has tried to record an answer", func() bool { return s.net.Held() > 0 })
	s.killDispatcher()
	s.recover()
	s.allowTimeForResend(t)
	s.checkLedgers(t, e, true)
}

// Only the call of class none gets a response. That tool has no query, so the committed result
// alone must resolve the operation.
func TestE_DispatcherKilledBeforeCommitReplyKeepsResult(t *testing.T) {
	t.Parallel()
	e := experiment(t, "E", "SIGKILL of the dispatcher after its record of class none was committed, before the reply",
		"one effect each, all succeeded; class none by the response, sent once")
	responded, died := make(chan struct{}), make(chan struct{})
	s := newCrashFixture(t, func(a *lab.Arrival) {
		switch {
		case a.Client != "dispatcher-1":
		case strings.HasSuffix(string(a.Op), "/none/1"):
			a.Wait(responded)
		default:
			a.Wait(died)
			a.Drop()
		}
	})
	// Pause the result inside its transaction, so that the proxy can hold the reply.
	open := barrier(s.w, "operation_journal", "new.kind = 'result'")
	s.w.Start("worker")
	s.untilEffects()
	close(responded)
	s.w.Until("the answer is being recorded", func() bool { return atBarrier(s.w) })
	s.net.Mute()
	open()
	s.w.UntilOp(s.op(tools.ClassNone), protocol.OperationSucceeded)
	s.killDispatcher()
	close(died)
	s.recover()
	s.allowTimeForResend(t)
	s.checkLedgers(t, e, false)
	if by := s.w.Op(s.op(tools.ClassNone)).ResolvedBy; by != "response" {
		t.Errorf("class none was resolved by %s", by)
	}
}
