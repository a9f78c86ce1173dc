//go:build suite

package python_test

import (
	"context"
	"crypto/rand"
	"net/http"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/leasehold/leasehold/internal/loops"
)

func TestServeReplicasSurviveADeployANewSecretAndKills(t *testing.T) {
	t.Parallel()
	s := newServed(t)
	old := []*replica{s.start(), s.start(), s.start()}
	var entrance atomic.Pointer[replica]
	for _, r := range old {
		entrance.Store(r.ready())
	}
	stopTraffic := s.sendTraffic(&entrance)

	s.secret = rand.Text() + rand.Text()
	s.app = "served_next:app"
	s.environ = append(s.environ, "GREETING=hello")
	s.expectRefusal(s.command("drop-logins"), 4, "in use")
	s.expectRefusal(s.command("exec", "run", "list"), 1, "LEASEHOLD_SECRET")
	var (
		replicas []*replica
		tasks    []string
	)
	for i, r := range old {
		replicas = append(replicas, s.start().ready())
		entrance.Store(replicas[i])
		tasks = append(tasks, s.stopDuringCalls(r, []string{"20s", "1s", "1s"}[i])...)
	}
	s.dropOldLogins()
	s.kill(replicas, "workflows", "worker", "console")
	s.expectEffects(append(tasks, stopTraffic()...), "charge", "mail")
	s.expectEffects(replicas[0].submit("welcome", "new", 1, false), "hello")
	if n := s.Number(`SELECT count(*) FROM leasehold.operation_journal WHERE to_status = 'unknown'`); n > 0 {
		t.Errorf("%d calls were unknown, although none was cut off", n)
	}
	s.cutOffCalls(replicas)
	if n := s.Number(`SELECT count(DISTINCT j.evidence) FROM leasehold.operation_journal j JOIN leasehold.tool_operations o USING (operation_id)
		WHERE j.kind = 'claim' AND o.tool_name = 'charge'`); n != 1 {
		t.Errorf("the replicas recorded %d senders of one tool", n)
	}
}

// stopDuringCalls stops one of four replicas, whose calls go on for a while. It returns their tasks.
func (s *served) stopDuringCalls(r *replica, interval string) []string {
	s.t.Helper()
	release := s.service.hold(func(a arrival) bool { return a.name == "mail" && strings.HasPrefix(a.task, "long") })
	tasks := r.submit("order", "long-"+strconv.Itoa(r.PID()), 61, false) // the others have 20 slots each
	s.await("the long calls run", func() bool { return len(s.service.caught()) == len(tasks) })
	r.Terminate()
	r.AwaitLog("waiting for running steps and calls")
	s.await("a call has lasted "+interval, func() bool {
		return s.Number(`SELECT count(*) FROM leasehold.tool_operations WHERE status = 'dispatching' AND first_send_at < now() - $1::text::interval`, interval) > 0
	})
	if status, _ := r.request(http.MethodGet, r.admin+"/readyz", ""); status != http.StatusServiceUnavailable {
		s.t.Errorf("/readyz is %d during the drain", status)
	}
	release()
	r.expectCleanExit()
	return tasks
}

// sendTraffic submits orders until stop, which returns them. Like a client, it repeats a submission that failed.
func (s *served) sendTraffic(entrance *atomic.Pointer[replica]) (stop func() []string) {
	ctx, cancel := context.WithCancel(s.Ctx)
	var (
		tasks   []string
		sending sync.WaitGroup
	)
	sending.Go(func() {
		for loops.Sleep(ctx, 500*time.Millisecond) {
			task := "traffic-" + strconv.Itoa(len(tasks))
			if status, _ := entrance.Load().trySubmit("order", task, false); status/100 == 2 {
				tasks = append(tasks, task)
			}
		}
	})
	return func() []string {
		cancel()
		sending.Wait()
		s.t.Logf("%d tasks of traffic", len(tasks))
		return tasks
	}
}

func (s *served) dropOldLogins() {
	s.t.Helper()
	if found := s.exec("doctor"); !strings.Contains(found, "serve drop-logins") {
		s.t.Errorf("doctor does not report the old logins:\n%s", found)
	}
	s.command("drop-logins").Must(s.t)
	if n := s.Number(`SELECT count(*) FROM pg_roles WHERE starts_with(rolname, 'lh_')`); n != 5 {
		s.t.Errorf("%d logins remain, want those of one secret", n)
	}
}

// kill kills each kind of child on every replica, and waits for its restart.
func (s *served) kill(replicas []*replica, kinds ...string) {
	s.t.Helper()
	for _, kind := range kinds {
		var killed []int
		for _, r := range replicas {
			pid := r.child(kind)
			if pid == 0 {
				s.t.Fatalf("%s has no %s", r.Name, kind)
			}
			s.must(syscall.Kill(pid, syscall.SIGKILL))
			killed = append(killed, pid)
		}
		for i, r := range replicas {
			if status, report := r.request(http.MethodGet, r.admin+"/livez", ""); status != http.StatusOK {
				s.t.Errorf("one exit fails liveness: %s", report)
			}
			s.await(kind+" is restarted", func() bool { return !slices.Contains([]int{0, killed[i]}, r.child(kind)) })
			r.ready()
		}
	}
}

// cutOffCalls kills the tools and the senders during calls. A charge has a lookup, and a mail needs review.
func (s *served) cutOffCalls(replicas []*replica) {
	s.t.Helper()
	var tasks []string
	for _, kind := range []string{"dispatcher", "tools"} {
		release := s.service.hold(func(a arrival) bool { return a.path == "/post" && a.task == kind+"-"+a.name+"-0" })
		for _, tool := range []string{"charge", "mail"} {
			tasks = append(tasks, replicas[0].submit("order", kind+"-"+tool, 1, false)...)
		}
		s.await("both calls run", func() bool { return len(s.service.caught()) == 2 })
		s.kill(replicas, kind)
		release()
	}
	s.kill(replicas, "reconciler")
	const reviews = ` FROM leasehold.tool_operations WHERE attention IS NOT NULL AND tool_name = 'mail'`
	s.await("only the two mails remain", func() bool { return s.unfinished() == 2 && s.Number(`SELECT count(*)`+reviews) == 2 })
	for id := range strings.FieldsSeq(s.Text(`SELECT string_agg(operation_id, ' ')` + reviews)) {
		s.resolveMail(id)
	}
	s.expectEffects(tasks, "charge", "mail")
}

func (s *served) resolveMail(id string) {
	s.t.Helper()
	s.exec("operation", "resolve", id, "--happened", "--remote-id", "mail", "--result", `"sent"`, "--reason", "found at the service")
}
