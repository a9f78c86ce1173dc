//go:build ci

package store_test

import (
	"encoding/json"
	"errors"
	"slices"
	"testing"
	"time"

	"github.com/leasehold/leasehold/pkg/protocol"
	"github.com/leasehold/leasehold/pkg/store"
)

// twoAttempts creates an operation whose first response was lost and whose resend an operator has
// authorized. second holds the grant.
func (b *bundle) twoAttempts(capabilities string) (first store.ClaimedOperation, second store.Doubt, s spot) {
	b.t.Helper()
	_, first, s = b.expiredClaim(capabilities)
	err := b.operator.AuthorizeResend(b.ctx, first.Claim.OperationID, 2, true, store.Actor{Name: "ann", Reason: "test"})
	if err != nil {
		b.t.Fatal(err)
	}
	second = b.take(first.Tool)
	second.Claim = b.grantResend(second, ttl)
	return first, second, s
}

func (b *bundle) rejectLate(c store.ClaimedOperation) {
	b.t.Helper()
	if err := b.dispatcher.RecordEvidence(b.ctx, []store.OperationResult{result(c, protocol.OperationFailedFinal)}); err != nil {
		b.t.Fatal(err)
	}
}

func TestRejectionMustCoverEveryAttempt(t *testing.T) {
	t.Parallel()
	const (
		plain     = `{"class":"none","polls":true}`
		key       = `{"class":"idempotency_key","retention_ms":3600000}`
		keyFirst  = `{"class":"idempotency_key","retention_ms":3600000,"key_checked_first":true}`
		forgotten = `{"class":"idempotency_key","retention_ms":1,"key_checked_first":true}`
		queried   = `{"class":"deterministic_id","query":true}`
	)
	b := setup(t)
	var uncovered []string
	for name, tc := range map[string]struct {
		capabilities, by, evidence string
		second                     string // the resend's recorded response, if the verdict comes in a later round
		late                       []int  // attempts whose rejection arrives late
		covered                    bool
	}{
		"resend":                        {capabilities: key, by: "retry"},
		"resend without a key":          {capabilities: plain, by: "retry"},
		"resend, a round later":         {capabilities: plain, by: "retry", second: "rejected"},
		"replay":                        {capabilities: key, by: "retry", evidence: `{"replayed":true}`, covered: true},
		"key checked first":             {capabilities: keyFirst, by: "retry", covered: true},
		"key checked first but expired": {capabilities: forgotten, by: "retry"},
		"late, first attempt":           {capabilities: keyFirst, by: "late_response", second: "unknown", late: []int{1}},
		"late, second attempt":          {capabilities: key, by: "late_response", second: "unknown", late: []int{2}},
		"late, both attempts":           {capabilities: plain, by: "late_response", second: "unknown", late: []int{1, 2}, covered: true},
		"callback":                      {capabilities: key, by: "callback", second: "rejected"},
		"callback, one attempt arrived": {capabilities: plain, by: "callback", second: "not_sent", covered: true},
		"callback, key accepted":        {capabilities: key, by: "callback", second: "in_progress", covered: true},
		"poll of the second job":        {capabilities: plain, by: "query", second: "in_progress", evidence: `{"asked":"rejected"}`},
		"query":                         {capabilities: queried, by: "query", second: "unknown", evidence: `{"asked":"rejected"}`, covered: true},
		"query that finds nothing":      {capabilities: queried, by: "query", second: "rejected", evidence: `{"asked":"absent"}`},
	} {
		first, d, s := b.twoAttempts(tc.capabilities)
		for _, n := range tc.late {
			b.rejectLate([]store.ClaimedOperation{first, d.ClaimedOperation}[n-1])
		}
		if tc.by == "callback" {
			b.receive(b.callbackFor(first, protocol.OperationFailedFinal))
		}
		if tc.second != "" {
			b.resolve(d, d.Claim, protocol.OperationUnknown, "", tc.second)
			d = b.take(first.Tool)
		}
		if (tc.late != nil || tc.by == "callback") && (d.Late != nil) != tc.covered {
			t.Errorf("%s: late verdict %+v", name, d.Late)
		}
		r := resolutionOf(d, d.Claim, protocol.OperationFailedFinal, tc.by, "rejected")
		r.Call = protocol.NewCallID()
		if tc.evidence != "" {
			r.Evidence = json.RawMessage(tc.evidence)
		}
		out, err := b.reconciler.ResolveOperations(b.ctx, []store.Resolution{r})
		if err != nil || tc.covered && out[0].Err != nil || !tc.covered && !errors.Is(out[0].Err, protocol.ErrNotAllowed) {
			t.Errorf("%s: %+v, %v", name, out, err)
			continue
		}
		if !tc.covered {
			// Store the verdict as functions without this rule would, for doctor to find.
			r.Status, r.Basis = protocol.OperationSucceeded, "succeeded"
			r.ResolvedBy = "retry"
			if _, err := b.reconciler.ResolveOperations(b.ctx, []store.Resolution{r}); err != nil {
				t.Fatal(err)
			}
			b.plant(s, setOp(`status = 'failed_final', resolved_by = '`+tc.by+`'`))
			b.plant(s, setEntry("resolve", `to_status = 'failed_final', basis = 'rejected'`))
			uncovered = append(uncovered, s.op)
		}
	}
	slices.Sort(uncovered)
	if got := b.reportedBy("failure-with-unexplained-attempt"); !slices.Equal(got, uncovered) {
		t.Errorf("doctor reports %v, want %v", got, uncovered)
	}
}

// reportedBy returns the sorted subjects that the given ledger checks report.
func (b *bundle) reportedBy(codes ...string) (subjects []string) {
	b.t.Helper()
	findings, err := b.operator.Doctor(b.ctx, store.DoctorOptions{Groups: []store.DoctorGroup{store.DoctorLedger}})
	if err != nil {
		b.t.Fatal(err)
	}
	for _, f := range findings {
		for _, row := range f.Rows {
			if slices.Contains(codes, f.Code) {
				subjects = append(subjects, row.Subject)
			}
		}
	}
	slices.Sort(subjects)
	return subjects
}

func TestUnexecutedAttemptIsNotWaitedFor(t *testing.T) {
	t.Parallel()
	b := setup(t)
	for _, second := range []string{"not_executed", "unknown"} {
		_, c, _ := b.claimed(`{"class":"deterministic_id","query":true,"max_request_ms":3600000}`, time.Hour)
		r := result(c, protocol.OperationUnknown)
		r.Basis = "not_sent"
		b.complete(r)
		d := b.take(c.Tool)
		// This grant ends before the claim would have.
		claim, err := b.reconciler.GrantResend(b.ctx, d.Claim, protocol.NewCallID(), ttl)
		if err != nil || d.ResendAfter > 0 {
			t.Fatalf("resend after %s: %v", d.ResendAfter, err)
		}
		b.resolve(d, claim, protocol.OperationUnknown, "", second)
		_, err = b.operator.DecideOperation(b.ctx, store.Decision{
			OperationID: claim.OperationID, Revision: claim.Revision, Status: protocol.OperationFailedFinal,
			Actor: store.Actor{Name: "ann", Reason: "test"},
		})
		if (err == nil) != (second == "not_executed") {
			t.Errorf("decision after a resend that ended %s: %v", second, err)
		}
	}
	if got := b.reportedBy("resend-too-early", "failure-without-fact", "send-window"); got != nil {
		t.Errorf("doctor reports %v", got)
	}
}

func TestLateEvidenceSkipsBackoffOnce(t *testing.T) {
	t.Parallel()
	b := setup(t)
	first, d, s := b.twoAttempts(keyed)
	b.rejectLate(first)
	putBack := func(d store.Doubt) {
		b.noError(b.conclude(store.Resolution{Claim: d.Claim, Digest: d.Digest, Status: protocol.OperationUnknown, NextAttempt: time.Hour}))
	}
	putBack(d)
	putBack(b.take(first.Tool))
	if b.text(`SELECT (next_attempt_at > now())::text FROM leasehold.tool_operations WHERE operation_id = $1`, s.op) != "true" {
		t.Error("evidence from an earlier round reset the backoff")
	}
}

func TestLateSuccessOutranksLaterRejection(t *testing.T) {
	t.Parallel()
	b := setup(t)
	first, d, _ := b.twoAttempts(keyed)
	b.complete(result(first, protocol.OperationSucceeded))
	b.rejectLate(d.ClaimedOperation)
	if late := b.take(first.Tool).Late; late == nil || late.Status != protocol.OperationSucceeded {
		t.Errorf("late verdict %+v", late)
	}
}

func TestNothingIsClaimedOrResentAfterRunDeadline(t *testing.T) {
	t.Parallel()
	b := setup(t)
	h, c, s := b.expiredClaim(keyed)
	h.plan("next", "next", keyed)
	b.plant(s, `UPDATE leasehold.agent_runs SET deadline = now()`+ofRun)
	if claims := b.claim("next", 1, ttl); len(claims) != 0 {
		t.Errorf("%d claims", len(claims))
	}
	if _, err := b.reconciler.GrantResend(b.ctx, b.take(c.Tool).Claim, protocol.NewCallID(), ttl); !errors.Is(err, protocol.ErrNotAllowed) {
		t.Errorf("grant: %v", err)
	}
}
