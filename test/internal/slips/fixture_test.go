package slips_test

import (
	"cmp"
	"context"
	"log/slog"
	"os"
	"slices"
	"strings"
	"sync"
	"testing"

	"github.com/leasehold/leasehold/pkg/runner"
	"github.com/leasehold/leasehold/pkg/store"
	"github.com/leasehold/leasehold/pkg/tools"
	"github.com/leasehold/leasehold/pkg/tools/functool"
	"github.com/leasehold/leasehold/test/internal/slips"
	"github.com/leasehold/leasehold/test/lab"
	"github.com/leasehold/leasehold/test/lab/labtest"
)

var programs lab.Programs

func TestMain(m *testing.M) { os.Exit(labtest.Run(m, &programs)) }

var tester = store.Actor{Name: "test", Reason: "a test"}

// shop has the effects of the tools, and the log of the roles.
type shop struct {
	mu      sync.Mutex // guards the fields below
	effects []slips.Item
	log     strings.Builder
}

func (s *shop) Write(line []byte) (int, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.log.Write(line)
}

func (s *shop) logged() string {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.log.String()
}

func (s *shop) act(ctx context.Context, in slips.Item) (slips.Item, error) {
	if in.Name == "refused" {
		return in, functool.Reject("refused")
	}
	if functool.Request(ctx).Tool == "refund" {
		in.Name = "refund"
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	s.effects = append(s.effects, in)
	return in, nil
}

func (s *shop) tools() (list []tools.Factory) {
	for _, name := range []string{"charge", "refund", "ship"} {
		list = append(list, functool.New(name, functool.Options{}, s.act))
	}
	return list
}

// expectEffects compares the sorted effects that follow a task's charge.
func (s *shop) expectEffects(t *testing.T, task, want string) {
	t.Helper()
	s.mu.Lock()
	defer s.mu.Unlock()
	var names []string
	for _, e := range s.effects {
		if e.Task == task {
			names = append(names, cmp.Or(e.Name, "unnamed"))
		}
	}
	if len(names) == 0 || names[0] != "charge" || strings.Join(slices.Sorted(slices.Values(names[1:])), " ") != want {
		t.Errorf("%s has the effects %q, want a charge and %q", task, names, want)
	}
}

// start runs roles in this process.
func (s *shop) start(t *testing.T, w *lab.World, p runner.Program, settings map[string]string, roles ...runner.Role) (stop func()) {
	t.Helper()
	service := &runner.Service{
		Program: p, Roles: roles, Settings: settings,
		DSNs: map[runner.Role]string{}, Logger: slog.New(slog.NewTextHandler(s, nil)),
	}
	for _, role := range []runner.Role{runner.RoleWorker, runner.RoleDispatcher, runner.RoleReconciler} {
		service.DSNs[role] = w.DB.DSN(string(role))
	}
	ctx, cancel := context.WithCancel(context.Background())
	var running sync.WaitGroup
	running.Go(func() {
		if err := service.Run(ctx); err != nil {
			t.Error(err)
		}
	})
	stop = func() {
		cancel()
		running.Wait()
	}
	t.Cleanup(stop)
	return stop
}
