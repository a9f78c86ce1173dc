//go:build ci

package worker_test

import (
	"context"
	"errors"
	"slices"
	"testing"

	"github.com/leasehold/leasehold/pkg/protocol"
	"github.com/leasehold/leasehold/pkg/store"
	"github.com/leasehold/leasehold/pkg/workflow"
)

func (s *shop) reportsSkippedEffect() bool {
	s.t.Helper()
	findings, err := s.operator.Doctor(s.t.Context(), store.DoctorOptions{})
	if err != nil || slices.ContainsFunc(findings, func(f store.Finding) bool { return f.Severity == store.SeverityError && f.Group == store.DoctorLedger }) {
		s.t.Fatalf("doctor: %+v, %v", findings, err)
	}
	return slices.ContainsFunc(findings, func(f store.Finding) bool { return f.Code == "skipped-effect" })
}

func TestContinuedRunUsesTheRecordedOutcomeOfAChangedCall(t *testing.T) {
	t.Parallel()
	s := redeployed(t, chargeAndSleep(workflow.Call{Step: "charge", Request: 2}).workflow())
	s.continuePast("the request changed")
	s.ends(protocol.RunSucceeded, "charge")
	if s.reportsSkippedEffect() {
		t.Error("doctor reports a skipped effect")
	}
}

func TestSkippedCallBlocksAndIsReported(t *testing.T) {
	t.Parallel()
	other := code(func(ctx context.Context, r *workflow.Run) error {
		return errors.Join(pay(ctx, r, "x"), pay(ctx, r, "y"))
	})
	s := redeployed(t, other.workflow())
	s.continuePast("a recorded call was skipped")
	s.ends(protocol.RunSucceeded, "charge", "x", "y")
	if !s.reportsSkippedEffect() {
		t.Error("doctor does not report the skipped charge")
	}
}

func TestRepeatSendsANewVersionAfterASuccess(t *testing.T) {
	t.Parallel()
	again := workflow.Call{Step: "charge", Request: 2, Version: 2, Repeat: true}
	redeployed(t, chargeAndSleep(again).workflow()).ends(protocol.RunSucceeded, "charge", "charge")
}

func TestPatchAppliesOnlyToRunsThatHaveNotPassedIt(t *testing.T) {
	t.Parallel()
	s := redeployed(t, code(func(ctx context.Context, r *workflow.Run) error {
		if patched, err := r.Patched(ctx, "wallet"); err != nil || patched {
			return pay(ctx, r, "wallet")
		}
		if err := chargeAndSleep(original)(ctx, r); err != nil {
			return err
		}
		if patched, err := r.Patched(ctx, "receipt"); !patched {
			return err
		}
		return pay(ctx, r, "receipt")
	}).workflow())
	s.ends(protocol.RunSucceeded, "charge", "receipt")
	s.id = s.create(t, store.NewTask{Workflow: "w"})
	s.ends(protocol.RunSucceeded, "charge", "receipt", "wallet")
}

func TestOtherPathAfterAReplayedErrorBlocks(t *testing.T) {
	t.Parallel()
	s, quote := newShop(t, store.NewTask{}), failsOnce(errNoQuote)
	wf := code(func(ctx context.Context, r *workflow.Run) error {
		if _, err := workflow.Do(ctx, r, "quote", quote); err == errNoQuote { //nolint:errorlint // == is what replay cannot serve
			return chargeAndSleep(workflow.Call{Step: "list", Request: 1})(ctx, r)
		}
		return pay(ctx, r, "quoted")
	}).workflow()
	knowsError := workflow.WithOptions(wf, workflow.Options{Errors: []error{errNoQuote}})
	s.deploy(knowsError)
	s.shows("sleeping")
	s.deploy(wf)
	s.shows("blocked: a recorded call was skipped")
	s.deploy(knowsError)
	s.ends(protocol.RunSucceeded, "list")
}
