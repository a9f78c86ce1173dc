package reconciler_test

import (
	"net/http"
	"strconv"
	"sync/atomic"
	"testing"
	"time"

	"github.com/leasehold/leasehold/internal/testutil/ledgertest"
	"github.com/leasehold/leasehold/pkg/protocol"
	"github.com/leasehold/leasehold/pkg/store"
	"github.com/leasehold/leasehold/pkg/tools"
	"github.com/leasehold/leasehold/pkg/tools/httptool"
	"github.com/leasehold/leasehold/test/lab"
)

func TestQueryResolvesLostResponseWithoutResend(t *testing.T) {
	t.Parallel()
	b := setup(t)
	id := b.unknownOperation(t, "pay", queried(), tools.Unknown, true)
	ledgertest.Run(t, b.reconciler(t, fast(), nil, b.tool(t, "pay", queried(), 4, nil)))
	b.awaitStatus(id, protocol.OperationSucceeded)
	if by, remote := b.Column(id, "resolved_by"), b.Column(id, "remote_id"); by != "query" || remote != "r-"+string(id) {
		t.Errorf("resolved by %q with remote id %q", by, remote)
	}
	if b.remote.Arrivals(id) != 1 || b.remote.Queries(id) != 1 {
		t.Errorf("%d arrivals, %d queries", b.remote.Arrivals(id), b.remote.Queries(id))
	}
}

func TestResendWithSameKeyWaitsForEarlierAttempt(t *testing.T) {
	t.Parallel()
	b := setup(t)
	id := b.unknownOperation(t, "pay", keyed(), tools.Unknown, true)
	dead, err := strconv.ParseFloat(b.Text(`SELECT extract(epoch FROM last_send_until + interval '300 milliseconds')::text
		FROM leasehold.tool_operations`), 64)
	if err != nil {
		t.Fatal(err)
	}
	var at atomic.Int64
	b.remote.Change(func(f *lab.Tool) {
		f.Dedup = true
		f.Arrived = func(a *lab.Arrival) {
			at.Store(time.Now().UnixNano())
			if a.Key == "" {
				t.Error("the resend has no idempotency key")
			}
		}
	})
	ledgertest.Run(t, b.reconciler(t, fast(), nil, b.tool(t, "pay", keyed(), 4, nil)))
	b.awaitStatus(id, protocol.OperationSucceeded)
	if b.Column(id, "resolved_by") != "retry" || b.Column(id, "attempts") != "2" {
		t.Errorf("resolved by %q after %s attempts", b.Column(id, "resolved_by"), b.Column(id, "attempts"))
	}
	if b.remote.Arrivals(id) != 2 || b.remote.Effects(id) != 1 {
		t.Errorf("%d arrivals, %d effects", b.remote.Arrivals(id), b.remote.Effects(id))
	}
	// dead is the end of the claim plus the 300 ms in which the remote service may still execute
	// the request.
	if early := dead*1e9 - float64(at.Load()); early > 0 {
		t.Errorf("sent %s before the last sender was surely gone", time.Duration(early))
	}
}

func TestUnkeyedToolIsResentOnlyIfProvenUnsent(t *testing.T) {
	t.Parallel()
	b := setup(t)
	id := b.unknownOperation(t, "mail", unkeyed(), tools.Unknown, false)
	proven := b.unknownOperation(t, "mail", unkeyed(), tools.NotSent, false)
	ledgertest.Run(t, b.reconciler(t, fast(), nil, b.tool(t, "mail", unkeyed(), 4, nil)))
	// The operation that is proven unsent is sent once.
	b.awaitStatus(proven, protocol.OperationSucceeded)
	b.awaitReview(id)
	if b.Status(id) != protocol.OperationUnknown || b.remote.Arrivals(id) != 0 {
		t.Errorf("%s after %d arrivals", b.Status(id), b.remote.Arrivals(id))
	}
	if b.remote.Arrivals(proven) != 1 {
		t.Errorf("%d arrivals of the one that was not sent", b.remote.Arrivals(proven))
	}
}

func TestUnexecutedOperationIsResentUntilToolRecovers(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]tools.Capabilities{
		"class none":                   unkeyed(),
		"a key of unknown retention":   {Class: tools.ClassIdempotencyKey, MaxRequestMS: maxRequest},
		"a query, absence is no proof": queried(),
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			b := setup(t)
			id := b.unknownOperation(t, "mail", c, tools.NotSent, false)
			var refusals atomic.Int32
			b.remote.Change(func(f *lab.Tool) {
				f.Arrived = func(a *lab.Arrival) {
					if refusals.Add(1) > 2 {
						return
					}
					a.Respond(http.StatusTooManyRequests, "")
				}
			})
			cfg := fast()
			cfg.ClaimTTL = time.Minute // the resend must not wait for a throttled attempt's grant to expire
			ledgertest.Run(t, b.reconciler(t, cfg, nil, b.tool(t, "mail", c, 4, nil)))
			b.awaitStatus(id, protocol.OperationSucceeded)
			if b.remote.Effects(id) != 1 || b.Column(id, "attempts") != "4" || b.remote.Queries(id) != 0 {
				t.Errorf("%d effects after %s attempts and %d queries", b.remote.Effects(id), b.Column(id, "attempts"), b.remote.Queries(id))
			}
		})
	}
}

// In crossplane/crossplane-runtime#277, "not found" just after a create meant "not yet visible",
// and the resource was created twice.
func TestAbsenceIsProofOnlyAfterSettleWindow(t *testing.T) {
	t.Parallel()
	// The window is longer than maxRequest, and the first query falls inside it even on a busy machine.
	const window = 4 * time.Second
	for name, tc := range map[string]struct {
		visible bool
		want    protocol.OperationStatus
	}{
		"the effect becomes visible late": {visible: true, want: protocol.OperationSucceeded},
		"the effect never happened":       {visible: false, want: protocol.OperationFailedFinal},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			b := setup(t)
			settling := queried()
			settling.SettleMS, settling.AbsenceIsProof = window.Milliseconds(), true
			began := time.Now() // the window starts later, at the send
			id := b.unknownOperation(t, "pay", settling, tools.Unknown, tc.visible)
			var asked atomic.Int32
			b.remote.Change(func(f *lab.Tool) {
				f.Lookup = func(w http.ResponseWriter, _ protocol.OperationID) bool {
					if tc.visible && asked.Add(1) > 1 {
						return false
					}
					w.WriteHeader(http.StatusNotFound)
					return true
				}
			})
			ledgertest.Run(t, b.reconciler(t, fast(), nil, b.tool(t, "pay", settling, 4, nil)))
			b.awaitStatus(id, tc.want)
			took := time.Since(began)
			// The delay between early queries reaches its cap within 15 of them.
			most := 15 + int(took/fast().RetryCap)
			switch n := b.remote.Queries(id); {
			case tc.visible && n != 2:
				t.Errorf("concluded after %s and %d queries", took, n)
			case !tc.visible && (took < window+maxRequest*time.Millisecond || n > most):
				t.Errorf("concluded after %s and %d queries", took, n)
			}
			if arrived := b.remote.Arrivals(id); arrived > 1 {
				t.Errorf("%d arrivals", arrived)
			}
		})
	}
}

func TestInconclusiveAbsenceIsQueriedWithBackoff(t *testing.T) {
	t.Parallel()
	b := setup(t)
	id := b.unknownOperation(t, "pay", queried(), tools.Unknown, false)
	ledgertest.Run(t, b.reconciler(t, fast(), nil, b.tool(t, "pay", queried(), 4, nil)))
	b.awaitRounds(id, "7")
	if b.Status(id) != protocol.OperationUnknown || b.remote.Arrivals(id) != 0 {
		t.Errorf("%s, %d arrivals", b.Status(id), b.remote.Arrivals(id))
	}
	early, err := strconv.Atoi(b.Text(`SELECT count(*)::text FROM leasehold.operation_journal WHERE evidence ? 'early_query'`))
	if err != nil {
		t.Fatal(err)
	}
	asked := b.remote.QueryTimes()[early:]
	// From the fifth round on, the backoff is at its cap of 400 ms. Jitter at most halves it.
	for i := 5; i < len(asked); i++ {
		if gap := asked[i].Sub(asked[i-1]); gap < 200*time.Millisecond {
			t.Errorf("query %d came %s after the one before", i+1, gap)
		}
	}
}

func TestOperationInProgressIsPolledUntilDone(t *testing.T) {
	t.Parallel()
	b := setup(t)
	id := b.unknownOperation(t, "pay", queried(), tools.InProgress, true)
	var polls atomic.Int32
	b.remote.Change(func(f *lab.Tool) {
		f.Lookup = func(w http.ResponseWriter, _ protocol.OperationID) bool {
			if polls.Add(1) > 3 {
				return false
			}
			w.WriteHeader(http.StatusAccepted)
			return true
		}
	})
	ledgertest.Run(t, b.reconciler(t, fast(), nil, b.tool(t, "pay", queried(), 4, nil)))
	b.awaitStatus(id, protocol.OperationSucceeded)
	if n := b.remote.Queries(id); n != 4 || b.remote.Arrivals(id) != 1 {
		t.Errorf("%d polls, %d arrivals", n, b.remote.Arrivals(id))
	}
}

func TestOperationOfCancelledRunIsNotResent(t *testing.T) {
	t.Parallel()
	b := setup(t)
	// Only live runs get grants, so these operations get none.
	unsent := b.unknownOperation(t, "mail", unkeyed(), tools.NotSent, false)
	unclear := b.unknownOperation(t, "pay", keyed(), tools.Unknown, true)
	b.Cancel(unsent)
	b.Cancel(unclear)
	ledgertest.Run(t, b.reconciler(t, fast(), nil,
		b.tool(t, "mail", unkeyed(), 4, nil), b.tool(t, "pay", keyed(), 4, nil)))
	b.awaitStatus(unsent, protocol.OperationFailedFinal)
	b.awaitReview(unclear)
	if b.Status(unclear) != protocol.OperationUnknown || b.remote.Arrivals(unclear) != 1 || b.remote.Arrivals(unsent) != 0 {
		t.Errorf("%s after %d arrivals; %d of the unsent one", b.Status(unclear), b.remote.Arrivals(unclear), b.remote.Arrivals(unsent))
	}
}

func TestKeyConflictNeedsManualReview(t *testing.T) {
	t.Parallel()
	b := setup(t)
	id := b.unknownOperation(t, "pay", keyed(), tools.Unknown, true)
	b.respondWith(http.StatusConflict)
	tool := b.tool(t, "pay", keyed(), 4, func(c *httptool.Config) {
		c.Answers = []httptool.Rule{{Status: []int{http.StatusConflict}, Means: string(tools.KeyConflict)}}
	})
	ledgertest.Run(t, b.reconciler(t, fast(), nil, tool))
	b.awaitReview(id)
	if b.Status(id) != protocol.OperationUnknown || b.Column(id, "next_attempt_at") != "null" {
		t.Errorf("%s, next attempt %s", b.Status(id), b.Column(id, "next_attempt_at"))
	}
}

// The rejection of a second attempt says nothing about the first, which may have taken effect.
func TestRejectedResendDoesNotHideEarlierSuccess(t *testing.T) {
	t.Parallel()
	b := setup(t)
	asked := keyed()
	asked.Query = true
	id := b.unknownOperation(t, "pay", asked, tools.Unknown, true)
	var sent atomic.Int32
	b.remote.Change(func(f *lab.Tool) {
		f.Arrived = func(a *lab.Arrival) {
			sent.Add(1)
			a.Respond(http.StatusBadRequest, "")
		}
	})
	b.remote.Change(func(f *lab.Tool) {
		f.Lookup = func(w http.ResponseWriter, _ protocol.OperationID) bool {
			if sent.Load() > 0 {
				return false
			}
			w.WriteHeader(http.StatusBadGateway) // inconclusive until the resend
			return true
		}
	})
	ledgertest.Run(t, b.reconciler(t, fast(), nil, b.tool(t, "pay", asked, 4, nil)))
	b.awaitStatus(id, protocol.OperationSucceeded)
	if by := b.Column(id, "resolved_by"); by != "query" || sent.Load() != 1 {
		t.Errorf("resolved by %q after %d repetitions", by, sent.Load())
	}
}

// An operator has accepted the risk of a duplicate. The operation is resent exactly once, although
// the tool cannot deduplicate and the run has ended.
func TestAuthorizedResendIsSentOnce(t *testing.T) {
	t.Parallel()
	b := setup(t)
	id := b.unknownOperation(t, "mail", unkeyed(), tools.Unknown, true)
	b.Cancel(id)
	b.remote.Change(func(f *lab.Tool) { f.Committed = (*lab.Arrival).Drop }) // the second response is lost too
	ledgertest.Run(t, b.reconciler(t, fast(), nil, b.tool(t, "mail", unkeyed(), 4, nil)))
	inReview := func() bool { return b.Column(id, "attention") != "null" && b.Column(id, "reconcile_owner") == "null" }
	b.Until("manual review", inReview)
	op, err := b.Operator.GetOperation(t.Context(), id)
	if err != nil {
		t.Fatal(err)
	}
	if err := b.Operator.AuthorizeResend(t.Context(), id, op.Revision, true, store.Actor{Name: "ada", Reason: "no harm"}); err != nil {
		t.Fatal(err)
	}
	b.Until("the second send", func() bool { return b.remote.Arrivals(id) == 2 })
	b.Until("the second manual review", inReview)
	if b.Status(id) != protocol.OperationUnknown || b.remote.Arrivals(id) != 2 {
		t.Errorf("%s after %d arrivals", b.Status(id), b.remote.Arrivals(id))
	}
}
