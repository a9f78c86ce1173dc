//go:build suite

package operator_test

import (
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"strings"
	"time"

	"github.com/leasehold/leasehold/test/property/operator/internal/script"
)

// Kinds of job.
const (
	planJob   = "plan"
	familyJob = "family"
	agentJob  = "agent"
	mcpJob    = "mcp"
	// The client of an invoiceJob submits a new one-step plan for each attempt, and relies on once_within.
	invoiceJob = "invoice"
	chainJob   = "chain"
	// A timedJob is a family whose timers take their real time. A scheduleJob has such a task for each tick.
	timedJob    = "timed"
	scheduleJob = "schedule"
)

// job is what one client wants done. Its name is its tenant, so every run and operation names its job.
type job struct {
	Kind  string        `json:"kind"`
	Steps []script.Step `json:"steps"`
	// Slow means that the client repeats a lost signal or request only after the recovery.
	Slow bool `json:"slow,omitempty"`
	// Chained makes each call of a plan read the result of the one before.
	Chained bool `json:"chained,omitempty"`
	// Eager means that the client sends new signals during a recovery, and Resends that it retries its last one.
	Eager   bool `json:"eager,omitempty"`
	Resends bool `json:"resends,omitempty"`
	// Dated means that the operator repeats each signal with its time, without being asked for that.
	Dated bool `json:"dated,omitempty"`
	// Attempts, if set, limits those of each run of a family. A job with a script.Read needs it.
	Attempts int `json:"attempts,omitempty"`
	// DeadlineSeconds is the time from the submission to the task's deadline, or 0.
	DeadlineSeconds int `json:"deadline_seconds,omitempty"`
}

func (j job) call(id string) script.Step {
	call, _ := find(script.Calls(j.Steps), func(s script.Step) bool { return s.ID == id })
	return call
}

// deriveIDs makes a Go family name its calls as a Python workflow does.
func (j job) deriveIDs() {
	for i, s := range j.Steps {
		j.Steps[i].Derived = j.Kind == familyJob && s.Kind == ""
		job{Kind: j.Kind, Steps: s.Steps}.deriveIDs()
	}
}

// addTalk makes each child exchange signals with its parent. It uses no random numbers, so it does not change the rest of a seed.
func (j job) addTalk() {
	for i, s := range j.Steps {
		j.Steps[i].Talks = len(s.Steps) > 0
		job{Steps: s.Steps}.addTalk()
	}
}

// clientRepeats reports whether the client makes its request again on its own.
func (j job) clientRepeats() bool { return j.Kind == mcpJob || j.Kind == invoiceJob }

// scenario is the input of a trial.
type scenario struct {
	Jobs map[string]job `json:"jobs"`
	// Rounds hold actions, and the system comes to rest after each round. An action is a key of
	// siteActions with its argument, or a job's name with keys of jobActions. Of these, the first
	// that applies is taken.
	Rounds [][]string `json:"rounds"`
	// Advised means that the operator only follows advice.
	Advised bool `json:"advised"`
	// Careless is idleOperator or pastingOperator if the operator does not finish a recovery.
	Careless string `json:"careless"`
	// fixed means that a test expects one course of events, which a slow machine must not change.
	fixed bool
}

// requestTimeout is that of the tools. It is short, because a lost response is decided only after
// its claim. In a fixed scenario it outlasts a stall, which would otherwise make a call unknown.
func (s scenario) requestTimeout() time.Duration {
	if s.fixed {
		return 5 * time.Second
	}
	return time.Second
}

// String returns the scenario as a file for testdata.
func (s scenario) String() string {
	var jobs, rounds []string
	for _, name := range slices.Sorted(maps.Keys(s.Jobs)) {
		jobs = append(jobs, fmt.Sprintf("    %q: %s", name, toJSON(s.Jobs[name])))
	}
	for _, round := range s.Rounds {
		rounds = append(rounds, "    "+toJSON(round))
	}
	return fmt.Sprintf("{\n  \"advised\": %t,\n  \"careless\": %q,\n  \"jobs\": {\n%s\n  },\n  \"rounds\": [\n%s\n  ]\n}\n",
		s.Advised, s.Careless, strings.Join(jobs, ",\n"), strings.Join(rounds, ",\n"))
}

const (
	jobsPerTrial = 60
	// An era has a backup, and ends with its restore.
	eras, roundsPerEra = 2, 6
)

type generator struct {
	*rand.Rand
	steps int // of the current job
}

func (g *generator) chance(percent int) bool       { return g.IntN(100) < percent }
func (g *generator) pick(choices ...string) string { return choices[g.IntN(len(choices))] }

func generate(seed uint64) scenario {
	g := generator{Rand: rand.New(rand.NewPCG(seed, 0))}
	s := scenario{Jobs: map[string]job{}, Rounds: make([][]string, eras*roundsPerEra+3)}
	rollout := seed%5 == 0
	for i := range jobsPerTrial {
		name := fmt.Sprint("job", i)
		s.Jobs[name] = g.job()
		// Most jobs begin shortly before a backup.
		start := g.IntN(eras)*roundsPerEra + []int{0, 0, 1, 1, 1, 2, 3}[g.IntN(7)]
		if rollout {
			s.Jobs[name], start = g.rolloutJob(), g.IntN(len(s.Rounds)-2)
		}
		if i%2 == 0 {
			s.Jobs[name].deriveIDs()
		}
		s.Rounds[start] = append(s.Rounds[start], name+" submit")
		for round := start + 1; round < len(s.Rounds); round++ {
			s.Rounds[round] = append(s.Rounds[round], name+g.verbs())
		}
	}
	if rollout {
		g.addRollout(s)
		return s
	}
	for era := range eras {
		g.addSiteActions(s.Rounds[era*roundsPerEra:])
	}
	// Some seeds are sure to have a switchover and a paused queue.
	if seed%3 == 0 {
		s.Rounds[0] = append(s.Rounds[0], "switchover", "pause "+wholeQueue)
		s.Rounds[1] = append(s.Rounds[1], "resume "+wholeQueue)
	}
	return s
}

func (g *generator) verbs() (list string) {
	verbs := filter(slices.Sorted(maps.Keys(jobActions)), func(verb string) bool {
		return !slices.Contains(advisedVerbs, verb) && !slices.Contains(attemptVerbs, verb)
	})
	for _, i := range g.Perm(len(verbs)) {
		if g.chance(jobActions[verbs[i]].percent) {
			list += " " + verbs[i]
		}
	}
	return list
}

func (g *generator) addSiteActions(rounds [][]string) {
	// At the end of a round, calls are in flight. At the start of the next, the system is at rest.
	after := func(round int, action string) {
		if g.chance(25) {
			rounds[round] = append(rounds[round], action)
		} else {
			rounds[round+1] = slices.Insert(rounds[round+1], 0, action)
		}
	}
	for range 3 {
		target, from := g.pick(callTools...), g.IntN(4)/3*3
		if g.chance(20) {
			target = g.pick(undoTools...)
		}
		rounds[from] = slices.Insert(rounds[from], 0, "pause "+target)
		after(from+2+g.IntN(2), "resume "+target)
	}
	if g.chance(40) {
		after(0, "pause "+wholeQueue)
		after(2, "resume "+wholeQueue)
	}
	if g.chance(30) {
		after(0, g.pick("switchover", "promote"))
	}
	after(1, "backup")
	after(3+g.IntN(3), g.pick("restore", "restore late"))
}

func (g *generator) job() job {
	g.steps = 0
	j := job{Kind: g.pick(planJob, planJob, planJob, familyJob, familyJob, familyJob, agentJob, agentJob, mcpJob, mcpJob, invoiceJob)}
	j.Slow = g.chance(40)
	if j.clientRepeats() {
		j.Steps = []script.Step{{ID: g.id(), Tool: g.pick(onceTools...), Fault: g.fault(45)}}
		return j
	}
	for range 2 + g.IntN(3) {
		j.Steps = append(j.Steps, g.step(j.Kind, 0))
	}
	if j.Kind == familyJob && g.chance(20) {
		j.Steps = slices.Insert(j.Steps, 1, script.Step{ID: g.id(), Kind: script.Continue})
	}
	if j.Kind != agentJob && g.chance(60) {
		wait := script.Step{ID: g.id(), Kind: script.Wait}
		if j.Kind == familyJob && g.chance(20) {
			wait.Kind, wait.Steps = script.Abandon, []script.Step{g.call(j.Kind), g.call(j.Kind)}
		}
		j.Steps = slices.Insert(j.Steps, g.IntN(len(j.Steps)), wait)
	}
	return j
}

func (g *generator) id() string {
	g.steps++
	return fmt.Sprint("s", g.steps)
}

func (g *generator) step(kind string, depth int) script.Step {
	if kind != familyJob || depth == 2 || !g.chance(30) {
		return g.call(kind)
	}
	child := script.Step{ID: g.id(), Kind: script.Child, Optional: g.chance(50)}
	for range 1 + g.IntN(2) {
		child.Steps = append(child.Steps, g.step(kind, depth+1))
	}
	return child
}

func (g *generator) call(kind string) script.Step {
	s := script.Step{ID: g.id(), Tool: g.pick(callTools...), Approval: g.chance(15), Fault: g.fault(30)}
	if kind != agentJob && g.chance(50) {
		s.Undo, s.UndoFault = g.pick(undoTools...), g.fault(15)
	}
	if kind == familyJob {
		s.Optional, s.Timeout, s.Revert = g.chance(25), g.chance(8), s.Undo != "" && g.chance(15)
	}
	return s
}

func (g *generator) fault(percent int) string {
	if !g.chance(percent) {
		return ""
	}
	return g.pick(refuse, refuseOnce, loseResponse, dropRequest, unauthorized, throttle)
}
