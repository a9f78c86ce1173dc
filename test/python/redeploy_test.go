//go:build suite

package python_test

import (
	"fmt"
	"slices"
	"testing"
)

func TestRedeployUnderTrafficNeedsNoDecision(t *testing.T) {
	t.Parallel()
	s := newOrdersSite(t)
	s.startAll()
	var tasks []string
	withTraffic := func(what string, met func() bool) {
		t.Helper()
		s.await(what, func() bool {
			s.expectNoReview()
			if s.unfinished() < 12 {
				tasks = append(tasks, s.submitMany("order", fmt.Sprint("order", len(tasks)), 2)...)
			}
			return met()
		})
	}
	// The tools also stop alone, because only running workflows keep sending them calls.
	for _, servers := range [][]*appServer{{s.tools}, {s.workflows, s.tools}} {
		// The signal meets a local step and a call. The call is caught last, because its timeout runs.
		wanted := []string{"/read", "/post"}
		release := s.service.hold(func(a arrival) bool {
			if len(wanted) == 0 || a.path != wanted[0] {
				return false
			}
			wanted = wanted[1:]
			return true
		})
		withTraffic("a step and a call are under way", func() bool { return len(s.service.caught()) == 2 })
		for _, server := range servers {
			server.Terminate()
		}
		withTraffic("the app refuses connections", func() bool { return !slices.ContainsFunc(servers, (*appServer).listens) })
		release()
		for _, server := range servers {
			withTraffic("the process has exited", server.Gone)
			if code := server.Wait(); code != 0 {
				t.Errorf("the process of the %s exited with code %d", server.part, code)
			}
		}
		s.startServers(servers...)
		s.expectSuccess(tasks, "first", "second")
	}
	if lost := s.takeovers("%"); lost > 0 {
		t.Errorf("runs lost %d leases, and so attempts", lost)
	}
	t.Logf("%d runs succeeded", len(tasks))
}
