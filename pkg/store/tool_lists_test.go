package store_test

import (
	"context"
	"errors"
	"slices"
	"testing"

	"github.com/leasehold/leasehold/internal/tool/rules"
	"github.com/leasehold/leasehold/pkg/protocol"
)

func TestEachRoleListsItsTools(t *testing.T) {
	t.Parallel()
	b := setup(t)
	h, lost, _ := b.expiredClaim(keyed)
	h.plan("next", "ship", keyed)
	b.noError(b.dispatcher.RecordReadOnlyTools(b.ctx, "fs.*", []string{"fs.read"}))
	for want, list := range map[string]func(context.Context) ([]string, error){
		lost.Tool: b.reconciler.DueTools,
		"ship":    b.dispatcher.PreparedTools,
		"fs.read": b.worker.ReadOnlyTools,
	} {
		if got, err := list(b.ctx); err != nil || !slices.Equal(got, []string{want}) {
			t.Errorf("got %q, %v, want %s", got, err, want)
		}
	}
}

func TestWorkerChecksARequestAgainstAReportedSchema(t *testing.T) {
	t.Parallel()
	b := setup(t)
	b.reportAs("other", rules.Report{Tools: toolRules{"pay": {ChecksInput: true, InputSchema: `{"required":["amount"]}`}}})
	for request, want := range map[string]error{`{"amount":1}`: nil, `{}`: protocol.ErrInvalid} {
		if err := rules.On(b.worker.Pool()).CheckRequest(b.ctx, "pay", "", []byte(request), false); !errors.Is(err, want) {
			t.Errorf("%s: %v", request, err)
		}
	}
}
