//go:build ci

package mirror_test

import (
	"cmp"
	"fmt"
	"math/rand/v2"
	"os"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/leasehold/leasehold/internal/loops"
	"github.com/leasehold/leasehold/pkg/protocol"
	"github.com/leasehold/leasehold/pkg/store"
	"github.com/leasehold/leasehold/test/lab"
	"github.com/leasehold/leasehold/test/lab/labtest"
)

var programs lab.Programs

func TestMain(m *testing.M) {
	if os.Getenv(serviceVariable) != "" {
		os.Exit(runApp())
	}
	os.Exit(labtest.Run(m, &programs))
}

func TestEndlessCopiesStopWhenTold(t *testing.T) {
	t.Parallel()
	runTrial(t, 20*time.Second)
}

const (
	copies = 20
	// Each tick adds a row to the source, and has one action on a copy. A fault comes every faultEvery ticks.
	tick       = 250 * time.Millisecond
	faultEvery = 16
)

var operator = store.Actor{Name: "test", Reason: "generated"}

type state int

const (
	running state = iota
	paused
	stopping // by operation stop
	stopped
	dropped
)

// copyState is what the test has asked of a copy. call is its current or, during a pause, its last call.
type copyState struct {
	call      call
	state     state
	operation protocol.OperationID // the one that an operator has stopped
}

func (c call) task() protocol.TaskID {
	return protocol.TaskID(fmt.Sprint("copy-", c.Copy, "-", c.Task))
}

type trial struct {
	*lab.World

	t       *testing.T
	random  *rand.Rand
	service *service
	config  string
	copies  []*copyState
	// terminating has a call of each terminated task that the operator does not yet see as stopped.
	terminating []call
	processes   []*lab.Process
	// thaws has the frozen processes, each with the end of its freeze.
	thaws   map[*lab.Process]time.Time
	started int
	counts  map[string]int
}

func runTrial(t *testing.T, duration time.Duration) {
	t.Helper()
	seed, err := strconv.ParseUint(cmp.Or(os.Getenv("SEED"), "1"), 10, 64)
	if err != nil {
		t.Fatalf("SEED: %v", err)
	}
	x := &trial{t: t, random: rand.New(rand.NewPCG(seed, 0)), service: newService(t), thaws: map[*lab.Process]time.Time{}, counts: map[string]int{}}
	x.World = labtest.New(t, &programs)
	x.config = x.ConfigFile()
	for _, role := range []string{"worker", "dispatcher", "reconciler", "reconciler"} {
		x.start(role)
	}
	for range copies {
		x.addCopy()
	}
	x.Until("the copies are running", x.allAsOrdered)
	for n := range int(duration / tick) {
		loops.Sleep(x.Ctx, tick)
		x.service.locked(func() { x.service.source++ })
		x.observe()
		x.counts[x.act()]++
		if n%faultEvery == faultEvery/2 {
			x.counts[x.fault(n/faultEvery)]++
		}
	}
	x.judge()
	x.service.locked(func() { t.Logf("%v; %d writes, %d of them late", x.counts, x.service.writes, x.service.late) })
}

func (x *trial) must(err error) {
	x.t.Helper()
	if err != nil {
		x.t.Fatal(err)
	}
}

func (x *trial) start(role string) {
	x.started++
	program, err := os.Executable()
	x.must(err)
	environ := []string{"LEASEHOLD_DATABASE_DSN=" + x.DB.DSN(role), "LEASEHOLD_HTTP_LISTEN=127.0.0.1:0", serviceVariable + "=" + x.service.url}
	x.processes = append(x.processes, x.StartCommand(fmt.Sprint(role, " ", x.started), environ, program, "process", role, "--config", x.config).Ready())
}

func (x *trial) addCopy() {
	c := &copyState{call: call{Copy: len(x.copies)}}
	x.copies = append(x.copies, c)
	x.startTask(c)
}

// startTask gives a copy its next task at once. Only the concurrency key keeps that from overlapping with the last one.
func (x *trial) startTask(c *copyState) {
	c.call, c.state = call{Copy: c.call.Copy, Task: c.call.Task + 1}, running
	x.Submit(store.NewTask{
		TaskID: c.call.task(), Workflow: "mirror", ConcurrencyKey: fmt.Sprint("copy-", c.call.Copy),
		Input: fmt.Appendf(nil, `{"Call": {"Copy": %d, "Task": %d, "Round": 0}, "From": 0}`, c.call.Copy, c.call.Task),
	})
}

func (x *trial) order(c *copyState, order string, then state) {
	_, err := x.Operator.SendSignal(x.Ctx, store.Signal{RunID: x.ActiveRun(c.call.task()), Name: string(orders), Data: []byte(strconv.Quote(order))}, operator)
	x.must(err)
	c.state = then
}

// act makes one random action that the state of a random copy allows, and returns its name.
func (x *trial) act() string {
	live := slices.DeleteFunc(slices.Clone(x.copies), func(c *copyState) bool { return c.state == dropped })
	c := live[x.random.IntN(len(live))]
	allowed := map[state][]string{
		running:  {"pause", "pause", "stop", "drop", "cancel", "terminate"},
		paused:   {"resume", "resume", "resume", "drop", "terminate"},
		stopping: {"wait", "wait", "terminate"},
		stopped:  {"resend", "resend", "terminate"},
	}[c.state]
	action := allowed[x.random.IntN(len(allowed))]
	switch action {
	case "pause":
		x.order(c, action, paused)
	case "resume":
		x.order(c, action, running)
		c.call.Round++
	case "drop":
		x.order(c, action, dropped)
		x.addCopy()
	case "stop":
		var last write
		x.service.locked(func() { last = x.service.target(c.call.Copy).newest })
		if last.Call != c.call {
			return "wait"
		}
		x.must(x.Operator.StopOperation(x.Ctx, last.Operation, operator))
		c.state, c.operation = stopping, last.Operation
	case "resend":
		x.resend(c)
	case "cancel":
		_, err := x.Operator.CancelTask(x.Ctx, c.call.task(), operator)
		x.must(err)
		x.startTask(c)
	case "terminate":
		_, err := x.Operator.CancelKeepingEffects(x.Ctx, c.call.task(), operator)
		x.must(err)
		x.terminating = append(x.terminating, c.call)
		x.startTask(c)
	}
	return action
}

func (x *trial) resend(c *copyState) {
	x.service.locked(func() { delete(x.service.target(c.call.Copy).ended, c.call) })
	op, err := x.Operator.GetOperation(x.Ctx, c.operation)
	x.must(err)
	x.must(x.Operator.AuthorizeResend(x.Ctx, c.operation, op.Revision, false, operator))
	c.state = running
}

// fault strikes a random process. The kinds take turns, so that a short trial has each of them.
func (x *trial) fault(n int) string {
	awake := slices.DeleteFunc(slices.Clone(x.processes), func(p *lab.Process) bool { return !x.thaws[p].IsZero() })
	kind := []string{"deploy", "kill", "freeze"}[n%3]
	if kind == "freeze" { // a frozen worker could repeat the step that tells the service of a drop
		awake = slices.DeleteFunc(awake, func(p *lab.Process) bool { return strings.HasPrefix(p.Name, "worker") })
	}
	p := awake[x.random.IntN(len(awake))]
	if kind == "freeze" {
		x.service.locked(func() { x.service.frozen[p.PID()] = map[call]bool{} })
		p.Freeze()
		x.thaws[p] = time.Now().Add(2 * heartbeat)
		return kind
	}
	x.processes = slices.DeleteFunc(x.processes, func(other *lab.Process) bool { return other == p })
	x.start(strings.Fields(p.Name)[0])
	if kind == "kill" {
		p.Kill()
	} else {
		p.Terminate()
	}
	return kind
}

// mayWriteSQL counts the runs of a task and its children that have a call which is not shown as stopped. With $3, live runs count too.
const mayWriteSQL = `SELECT count(*) FROM leasehold.agent_runs r
  WHERE r.input @> jsonb_build_object('Call', jsonb_build_object('Copy', $1::int, 'Task', $2::int)) AND (($3 AND r.finished_at IS NULL) OR EXISTS (
    SELECT FROM leasehold.tool_operations o WHERE o.run_id = r.run_id AND o.status IN ('dispatching','unknown')
      AND NOT leasehold.resumable_call(o.operation_id) @> '{"stopped": true, "in_flight_until": null}'))`

// observe thaws processes, and tells the service what an operator now sees as stopped.
func (x *trial) observe() {
	for p, at := range x.thaws {
		if time.Now().After(at) {
			p.Thaw()
			delete(x.thaws, p)
		}
	}
	x.terminating = slices.DeleteFunc(x.terminating, func(c call) bool {
		quiet := x.Number(mayWriteSQL, c.Copy, c.Task, true) == 0
		x.service.locked(func() { x.service.target(c.Copy).terminated[c.Task] = quiet })
		return quiet
	})
	for _, c := range x.copies {
		if c.state == stopping && x.Number(mayWriteSQL, c.call.Copy, c.call.Task, false) == 0 {
			x.service.locked(func() { x.service.target(c.call.Copy).ended[c.call] = true })
			if x.Op(c.operation).Attention != "" { // it can be resent once it is in the inbox
				c.state = stopped
			}
		}
	}
}

// allAsOrdered reports whether each dropped copy is empty, and each other one is written by its newest call and equals the source.
func (x *trial) allAsOrdered() (all bool) {
	x.service.locked(func() {
		all = !slices.ContainsFunc(x.copies, func(c *copyState) bool {
			to := x.service.target(c.call.Copy)
			if c.state == dropped {
				return len(to.rows) > 0 || !to.ended[c.call]
			}
			return c.state != running || to.newest.Call != c.call || len(to.rows) != x.service.source
		})
	})
	return all
}

// judge lets every remaining copy go on, and waits until all is quiet.
func (x *trial) judge() {
	x.service.locked(func() { x.service.source++ })
	x.Within(2*time.Minute, tick, "the copies equal the source", func() bool {
		x.observe()
		for _, c := range x.copies {
			if c.state == stopped {
				x.resend(c)
			}
			if c.state == paused {
				x.order(c, "resume", running)
				c.call.Round++
			}
		}
		return x.allAsOrdered() && len(x.terminating)+len(x.thaws) == 0 &&
			x.Number(`SELECT count(*) FROM leasehold.agent_runs WHERE workflow = 'mirror' AND finished_at IS NULL`) == copies
	})
	loops.Sleep(x.Ctx, time.Second) // a call that still runs makes several requests
	if reasons := x.Text(`SELECT string_agg(operation_id || ': ' || attention, ', ') FROM leasehold.tool_operations`); reasons != "null" {
		x.t.Errorf("calls need an operator: %s", reasons)
	}
	if n := x.Number(`SELECT count(*) FROM leasehold.agent_runs WHERE status = 'failed'`); n > 0 {
		x.t.Errorf("%d runs have failed", n)
	}
}
