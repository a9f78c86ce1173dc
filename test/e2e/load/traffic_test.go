//go:build release

package load_test

import (
	"context"
	"encoding/json"
	"fmt"
	"net/http"
	"net/http/httptest"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/leasehold/leasehold/pkg/protocol"
	"github.com/leasehold/leasehold/pkg/store"
	"github.com/leasehold/leasehold/test/lab"
	"github.com/leasehold/leasehold/test/lab/labtest"
)

// The two streams of tasks. Each has a tenant, a queue and a tool of its name.
const (
	affected  = "affected"
	bystander = "bystander"
)

// trafficSettings leave the timing of the processes at its defaults.
const trafficSettings = `
http: {listen: "127.0.0.1:0"}
worker: {queues: [affected, bystander]}
models: [{name: main, model: scripted, base_url: "%[1]s"}]
tools:
  - {name: affected, kind: http, config: {url: "%[1]s", timeout: 4s, capabilities: {max_request: 4s}}}
  - {name: bystander, kind: http, config: {url: "%[1]s", timeout: 4s, capabilities: {max_request: 4s}}}
`

// traffic is an installation in which tasks keep arriving. Each sends its own id to a service.
type traffic struct {
	*lab.World

	t      *testing.T
	config lab.Option
	// stop ends the arrivals.
	stop func()

	mu       sync.Mutex // guards received
	received map[string]int
}

// obstacle is what every fourth task of both streams meets.
type obstacle struct {
	// status is the response to its first request, unless it is zero.
	status   int
	approval bool
}

func startTraffic(t *testing.T, o obstacle) *traffic {
	s := &traffic{World: labtest.New(t, &programs), t: t, received: map[string]int{}}
	service := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		var body struct {
			Task     string
			Status   int
			Messages []struct{ Content string }
		}
		_ = json.NewDecoder(r.Body).Decode(&body) // a lost body shows as a missing call
		s.mu.Lock()
		defer s.mu.Unlock()
		if n := len(body.Messages); n > 0 { // as a model, it counts the messages that it answers
			s.received[body.Messages[n-1].Content]++
			answerAsModel(w)
			return
		}
		s.received[body.Task]++
		if s.received[body.Task] == 1 && body.Status != 0 {
			w.WriteHeader(body.Status)
		}
		fmt.Fprint(w, "{}")
	}))
	t.Cleanup(service.Close)
	s.config = lab.WithFile(s.File(fmt.Sprintf(trafficSettings, service.URL)))
	options := []lab.Option{s.config}
	if o.status == http.StatusInternalServerError {
		// An unknown call cannot be resent or marked failed until its claim would have expired.
		options = append(options, lab.Set("dispatcher.claim_ttl", "6s"), lab.Set("dispatcher.send_margin", "1s"), lab.Set("dispatcher.drain_timeout", "4s"))
	}
	for _, role := range []string{"worker", "dispatcher", "reconciler"} {
		s.Start(role, options...).Ready()
	}
	ended, cancel := context.WithCancel(t.Context())
	var arriving sync.WaitGroup
	arriving.Go(func() { s.arrive(ended.Done(), o) })
	s.stop = func() { cancel(); arriving.Wait() }
	t.Cleanup(s.stop)
	s.awaitCalls(affected, 5)
	return s
}

func answerAsModel(w http.ResponseWriter) {
	w.Header().Set("Content-Type", "application/json")
	fmt.Fprint(w, `{"choices": [{"finish_reason": "stop", "message": {"role": "assistant", "content": "Done"}}]}`)
}

func planOf(task, tool string, o obstacle) json.RawMessage {
	return fmt.Appendf(nil, `{"steps": [{"id": "send", "tool": %q, "approval": %t, "request": {"task": %q, "status": %d}}]}`, tool, o.approval, task, o.status)
}

func (s *traffic) arrive(ended <-chan struct{}, o obstacle) {
	ticks := time.Tick(50 * time.Millisecond)
	for n := 0; ; n++ {
		select {
		case <-ended:
			return
		case <-ticks:
		}
		var tasks []store.NewTask
		for _, stream := range []string{affected, bystander} {
			id, meets := fmt.Sprint(stream, "-", n), obstacle{}
			if n%4 == 0 {
				id, meets = id+"-obstacle", o
			}
			tasks = append(tasks, store.NewTask{
				TaskID: protocol.TaskID(id), Workflow: "plan", Tenant: stream, Queue: stream, Input: planOf(id, stream, meets),
				Labels: protocol.Labels{"obstacle": strconv.FormatBool(meets != obstacle{})},
			})
		}
		// A closed gate may refuse tasks. Any lasting error fails a wait for calls.
		_, _ = s.Operator.CreateTasks(s.Ctx, store.Actor{Name: "shop"}, tasks)
	}
}

func (s *traffic) try(line string) lab.CommandResult {
	return s.Leasehold(s.AsOperator(), append(strings.Fields(line), "--reason", "a test")...)
}

func (s *traffic) command(line string) {
	s.t.Helper()
	s.try(line).Must(s.t)
}

// calls counts the requests of a task, or of a stream.
func (s *traffic) calls(name string) (sum int) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for task, n := range s.received {
		if task == name || strings.HasPrefix(task, name+"-") {
			sum += n
		}
	}
	return sum
}

func (s *traffic) until(what string, met func() bool) {
	s.t.Helper()
	s.Within(time.Minute, 100*time.Millisecond, what, met)
}

func (s *traffic) awaitCalls(name string, more int) {
	s.t.Helper()
	want := s.calls(name) + more
	s.until("calls of "+name, func() bool { return s.calls(name) >= want })
}

func (s *traffic) now() string { return s.Text(`SELECT to_json(clock_timestamp()) #>> '{}'`) }

// tasks returns those that meet a condition on the task t, its latest run r and that run's operation o.
func (s *traffic) tasks(condition string) []string {
	return strings.Fields(s.Text(`SELECT coalesce(string_agg(t.task_id, ' '), '') FROM leasehold.agent_tasks t
	  JOIN leasehold.agent_runs r ON r.run_id = t.active_run_id LEFT JOIN leasehold.tool_operations o USING (run_id) WHERE ` + condition))
}

// fate is the status of a task's latest run, and the number of its requests.
type fate struct {
	status string
	calls  int
}

func (s *traffic) fateOf(task string) fate {
	return fate{s.Run(s.ActiveRun(protocol.TaskID(task))).Status, s.calls(task)}
}

func (s *traffic) expect(tasks []string, want fate) {
	s.t.Helper()
	if len(tasks) == 0 {
		s.t.Fatalf("no task to compare with %+v", want)
	}
	for _, task := range tasks {
		s.until(task+" is "+want.status, func() bool { return s.fateOf(task).status == want.status && s.calls(task) >= want.calls })
		if got := s.fateOf(task); got != want {
			s.t.Errorf("%s: %+v, want %+v", task, got, want)
		}
	}
}
