//go:build suite

package python_test

import (
	"testing"
	"time"

	"github.com/leasehold/leasehold/pkg/store"
)

func TestRunThatKillsTheAppFailsAlone(t *testing.T) {
	t.Parallel()
	for name, delay := range map[string]time.Duration{"quick restart": 0, "restart outlasts a lease": shortLease + time.Second} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			s := newOrdersSite(t)
			s.shortenLeases()
			s.startRoles("worker", "reconciler")
			s.startServers(s.workflows)
			s.workflows.MayEnd()

			release := s.service.hold(func(arrival) bool { return true })
			others := s.submitMany("slow", "slow", 20)
			s.await("the other runs are in a step", func() bool { return len(s.service.caught()) >= len(others) })
			culprit := s.Submit(store.NewTask{Workflow: "fatal"})
			s.workflows.Wait()
			release()

			crashes := s.superviseWorkflows(delay)
			s.expectSuccess(others)
			if row := s.Run(culprit); row.Status != "failed" || row.Attempts < defaultAttempts {
				t.Errorf("the culprit is %s after %d attempts: %s", row.Status, row.Attempts, row.Failure)
			}
			lost := s.takeovers("slow-%")
			if lost < int64(len(others)) {
				t.Errorf("the other runs lost only %d leases, so the crashes missed some", lost)
			}
			t.Logf("%d crashes cost the other runs %d leases", crashes, lost)
		})
	}
}

const defaultAttempts = 10

// superviseWorkflows restarts the workflows' process a while after each crash, until all runs have ended.
func (s *site) superviseWorkflows(delay time.Duration) (crashes int) {
	s.t.Helper()
	for s.unfinished() > 0 {
		if crashes++; crashes > defaultAttempts {
			s.t.Fatal("the app has crashed more often than the culprit has attempts")
		}
		crashed := time.Now()
		s.await("the restart is due", func() bool { return time.Since(crashed) >= delay })
		s.workflows.start()
		s.workflows.MayEnd()
		s.await("the app crashes, or all runs have ended", func() bool { return s.workflows.Gone() || s.unfinished() == 0 })
	}
	return crashes
}
