package sending

import (
	"context"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/leasehold/leasehold/pkg/tools"
)

// allCapabilities returns each valid combination of the capabilities that decide on a resend.
func allCapabilities() (all []tools.Capabilities) {
	for _, class := range []tools.Class{tools.ClassNone, tools.ClassIdempotencyKey, tools.ClassDeterministicID, tools.ClassOperationQuery} {
		for _, retention := range []int64{0, 500, 86_400_000} {
			for flags := range 8 {
				c := tools.Capabilities{
					Class: class, RetentionMS: retention, MaxRequestMS: 1000,
					Query: flags&1 != 0, AbsenceIsProof: flags&2 != 0, ReadOnly: flags&4 != 0,
				}
				if c.Validate() == nil {
					all = append(all, c)
				}
			}
		}
	}
	return all
}

func TestWhichResponsesPauseWhichTools(t *testing.T) {
	t.Parallel()
	const never, always, unlessResent = "never", "always", "unless it is resent"
	responses := []struct {
		kind     tools.Kind
		statuses []int
		pauses   string
	}{
		{tools.Unknown, []int{0, 200, 307, 500, 502, 503, 504}, unlessResent},
		{tools.Unknown, []int{400, 404, 408, 409, 418, 499}, never},
		{tools.NotSent, []int{0}, always},
		{tools.NotExecuted, []int{0, 401, 429, 503}, always},
		{tools.NotExecuted, []int{403, 409, 423}, never},
		{tools.Succeeded, []int{0, 200}, never},
		{tools.Rejected, []int{0, 400, 500}, never},
		{tools.InProgress, []int{202, 409}, never},
		{tools.KeyConflict, []int{422}, never},
	}
	classes := map[tools.Class]bool{}
	for _, c := range allCapabilities() {
		classes[c.Class] = true
		resent := c.ReadOnly || c.Class == tools.ClassDeterministicID && c.Query || c.Class == tools.ClassIdempotencyKey && c.RetentionMS > c.MaxRequestMS
		for _, r := range responses {
			for _, status := range r.statuses {
				tool := returning(tools.Outcome{Kind: r.kind, Answer: fmt.Appendf(nil, `{"status":%d}`, status)})
				tool.Capabilities = c
				p := newPauses()
				for range strandedBeforePause {
					p.pauser.Observe(t.Context(), "pay", Call(t.Context(), quiet(), tool, tools.Request{Attempt: 1}, distantDeadline()), time.Now())
				}
				if want := r.pauses == always || r.pauses == unlessResent && !resent; want != (len(p.shared) > 0) {
					t.Errorf("%s with status %d for %s: pauses %v", r.kind, status, c.Snapshot(), p.shared)
				}
			}
		}
	}
	if len(classes) != 4 {
		t.Errorf("only these classes were valid: %v", classes)
	}
}

func TestMissingRoutePausesNothingAndAmbiguousResponsesDo(t *testing.T) {
	t.Parallel()
	for _, c := range []struct {
		outcome tools.Outcome
		pauses  bool
	}{
		{tools.Outcome{Kind: tools.NotExecuted, Ended: tools.EndedWithoutRoute, RetryAfter: time.Second, Answer: []byte(`{"status":404}`)}, false},
		{tools.Outcome{Kind: tools.NotSent, Ended: tools.EndedWithMisfit}, false},
		{tools.Outcome{Kind: tools.NotSent, Ended: tools.EndedWithUnmatchedRule}, false},
		{tools.Outcome{Kind: tools.Unknown, Ended: tools.EndedAmbiguously, Answer: []byte(`{"status":200}`)}, true},
	} {
		tool, p := returning(c.outcome), newPauses()
		tool.Capabilities = tools.Capabilities{Class: tools.ClassIdempotencyKey, RetentionMS: 86_400_000, MaxRequestMS: 1000}
		for range strandedBeforePause {
			p.pauser.Observe(t.Context(), "pay", Call(t.Context(), quiet(), tool, tools.Request{Attempt: 1}, distantDeadline()), time.Now())
		}
		if c.pauses != (len(p.shared) > 0) {
			t.Errorf("%s: pauses %v", c.outcome.Ended, p.shared)
		}
	}
}

func TestPauseReasonHasTheStatusButNoWordsOfTheService(t *testing.T) {
	t.Parallel()
	for _, kind := range []tools.Kind{tools.Unknown, tools.NotExecuted} {
		var reason string
		p := newPauses().pauser
		p.cfg.Share = func(_ context.Context, _ string, _ time.Duration, text string) error {
			reason = text
			return nil
		}
		tool := returning(tools.Outcome{Kind: kind, Detail: "no such customer: Ann", Answer: []byte(`{"status":503}`)})
		for range strandedBeforePause {
			p.Observe(t.Context(), "pay", Call(t.Context(), quiet(), tool, tools.Request{}, distantDeadline()), time.Now())
		}
		if !strings.Contains(reason, "503") || strings.Contains(reason, "Ann") {
			t.Errorf("%s: %q", kind, reason)
		}
	}
}
