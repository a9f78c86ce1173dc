package control_test

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/leasehold/leasehold/internal/testutil/runtest"
	"github.com/leasehold/leasehold/pkg/protocol"
	"github.com/leasehold/leasehold/pkg/store"
	"github.com/leasehold/leasehold/pkg/workflow"
)

func failBusy(context.Context) (int, error) { return 0, errors.New("busy") }

// expectRetries waits for the sleep "page/2/backoff", and compares the steps and whether the run counts as retrying.
func (s *site) expectRetries(run protocol.RunID, want string, retrying bool) {
	s.t.Helper()
	s.Until("the sleep", func() bool {
		return s.Text(`SELECT count(*)::text FROM leasehold.run_journal WHERE step_id = 'page/2/backoff'`) == "1"
	})
	page, err := s.service.RunSteps(s.t.Context(), run, store.StepQuery{})
	var got []string
	for _, st := range page.Steps {
		got = append(got, fmt.Sprintf("%s %s", st.StepID, st.Status))
	}
	if err != nil || strings.Join(got, ", ") != want {
		s.t.Errorf("steps = %q, %v; want %s", got, err, want)
	}
	if got := s.Text(`SELECT (step_error IS NOT NULL)::text FROM leasehold.recent_errors($1, 'w')`, run.String()); got != fmt.Sprint(retrying) {
		s.t.Errorf("retrying = %s", got)
	}
}

func TestSleepThatIsNamedLikeABackoffIsNoRetry(t *testing.T) {
	t.Parallel()
	s := newSite(t)
	run := runtest.Start(t, s.Scene, workflow.Define("w", func(ctx context.Context, run *workflow.Run, _ struct{}) (int, error) {
		_, _ = workflow.Do(ctx, run, "page", failBusy)
		return 0, run.Sleep(ctx, "page/2/backoff", time.Hour)
	}))
	s.expectRetries(run, "page failed, page/2/backoff waiting", false)
}

func TestBackoffOfAReleasedWorkerIsShownLikeANewOne(t *testing.T) {
	t.Parallel()
	s := newSite(t)
	run := runtest.Start(t, s.Scene, workflow.Define("w", func(ctx context.Context, run *workflow.Run, _ struct{}) ([]int, error) {
		_, busy := workflow.Step(ctx, run, "draft", workflow.Policy{Attempts: 3, Backoff: time.Millisecond}, failBusy)
		return workflow.Map(ctx, run, "page", workflow.Policy{Attempts: 2, Backoff: time.Hour}, []error{errors.New("later"), workflow.Fail(busy)},
			func(_ context.Context, err error) (int, error) { return 0, err })
	}))
	const want = "draft failed, page.0 retrying, page.1 failed"
	s.expectRetries(run, want, true)
	s.Exec(`SET LOCAL session_replication_role = replica;
	  UPDATE leasehold.run_journal SET payload = payload #- '{sleep,backoff}' #- '{sleep,retry}' WHERE kind = 'step'`)
	s.expectRetries(run, want, true)
}

func TestEntryRolePrefersTheStoredRole(t *testing.T) {
	t.Parallel()
	s := newSite(t)
	for entry, want := range map[string]string{
		`'w', 'step', 'a', '{"role":"request"}'`:                           "request",
		`'w', 'step', 'a', '{"model":true}'`:                               "reply",
		`'w', 'checkpoint', 'a', '{"role":"reply"}'`:                       "",
		`'w', 'step', 'turn-1.reply', '{}'`:                                "",
		`'agent', 'step', 'turn-1.2.reply', '{}'`:                          "reply",
		`'agent', 'event', 'turn-2.message', '{}'`:                         "message",
		`'agent', 'step', 'quote.request', '{}'`:                           "",
		`'agent', 'step', 'turn-1.backoff', '{"sleep":{}}'`:                "backoff",
		`'agent', 'step', 'turn-1.backoff', '{"sleep":{"backoff":false}}'`: "",
	} {
		if got := s.Text(`SELECT leasehold.entry_role(` + entry + `)`); got != want {
			t.Errorf("entry_role(%s) = %q, want %q", entry, got, want)
		}
	}
}
