//go:build suite && frameworks

package python_test

import (
	"context"
	"os"
	"os/exec"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/leasehold/leasehold/internal/testutil/modeltest"
	"github.com/leasehold/leasehold/internal/testutil/pythontest"
	"github.com/leasehold/leasehold/pkg/store"
	"github.com/leasehold/leasehold/test/lab"
)

// meeting holds model requests until a number of them are open.
type meeting struct {
	missing atomic.Int64
	full    chan struct{}
}

func newMeeting(size int64) *meeting {
	m := &meeting{full: make(chan struct{})}
	m.missing.Store(size)
	return m
}

// join reports whether the others have come in time.
func (m *meeting) join(ctx context.Context, limit time.Duration) bool {
	if m.missing.Add(-1) == 0 {
		close(m.full)
	}
	ctx, cancel := context.WithTimeout(ctx, limit)
	defer cancel()
	select {
	case <-m.full:
		return true
	case <-ctx.Done():
		return false
	}
}

func TestFrameworkAgentsAskAtOnceAndKeepTheirSession(t *testing.T) {
	t.Parallel()
	t.Run("openai", func(t *testing.T) {
		t.Parallel()
		bills := strings.Split("0123456789", "")
		all := newMeeting(int64(len(bills)))
		s := newAgentSite(t, "guarded", "[parallel, remembering]", "responses", func(r modeltest.Request) modeltest.Reply {
			switch {
			case strings.Contains(r.Last(), "receipt"):
				return modeltest.Reply{Text: "paid"}
			case slices.Contains(bills, r.Last()) && !all.join(t.Context(), lab.Limit):
				t.Error("the agents do not ask at once")
			case r.Last() == "water" && r.Turn() != 3:
				t.Errorf("the session does not have the first message once: %s", r.Body)
			}
			return withCallID(pays(r.Last()))
		})
		s.runUntilSignal("parallel", "end")
		s.runUntilSignal("remembering", "say")
		s.killWorker()
		s.cli("run", "signal", "parallel", "end")
		s.cli("run", "signal", "remembering", "say", "--data", `"water"`)
		s.expectOutcome("parallel", billingOutcome{"paid", bills})
		s.expectOutcome("remembering", billingOutcome{"paid", []string{"rent", "water"}})
	})
}

func TestFrameworkGraphBranchesAndResumes(t *testing.T) {
	t.Parallel()
	t.Run("langgraph", func(t *testing.T) {
		t.Parallel()
		all := newMeeting(3)
		s := newAgentSite(t, "graph", "[branches]", "chat", func(r modeltest.Request) modeltest.Reply {
			if !all.join(t.Context(), lab.Limit) {
				t.Error("the branches do not ask at once")
			}
			if r.Prompt() == "yacht" {
				return modeltest.Reply{Text: "refuse"}
			}
			return modeltest.Reply{Text: "allow"}
		})
		release := s.service.hold(func(arrival) bool { return true })
		run := s.Submit(store.NewTask{TaskID: "branches", Workflow: "branches"})
		s.awaitHealthy("a payment is under way", func() bool { return len(s.service.caught()) > 0 })
		s.killWorker()
		release()
		s.awaitSignalWait(run, "confirm")
		s.killApp()
		s.cli("run", "signal", "branches", "confirm", "--data", "true")
		s.expectOutcome("branches", billingOutcome{"3 receipts", []string{"rent", "roof", "water"}})
	})
}

func TestFrameworkSharedSaverFailsAUsersTest(t *testing.T) {
	t.Parallel()
	t.Run("langgraph", func(t *testing.T) {
		t.Parallel()
		environment := frameworkVenv(t, "all")
		path := "PATH=" + programs.Folder(t, "leasehold") + ":" + os.Getenv("PATH")
		ctx, cancel := context.WithTimeout(t.Context(), 5*time.Minute)
		defer cancel()
		cmd := exec.CommandContext(ctx, environment+"/bin/python3", "-m", "pytest", "--disable-plugin-autoload", "-p", "leasehold._pytest_plugin",
			"-p", "no:cacheprovider", "--import-mode=importlib", "frameworks/savers.py")
		cmd.Dir = "testdata"
		cmd.Env = slices.Concat(os.Environ(), pythontest.Environ(environment, programs.Root, "."), []string{path})
		if out, err := cmd.CombinedOutput(); err != nil {
			t.Errorf("pytest: %v\n%s", err, out)
		}
	})
}
