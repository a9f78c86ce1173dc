//go:build suite

package ordinary_test

import (
	"encoding/json"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"time"

	"github.com/leasehold/leasehold/pkg/protocol"
	"github.com/leasehold/leasehold/pkg/store"
	"github.com/leasehold/leasehold/test/lab"
)

// stepLimit bounds each wait within an event.
const stepLimit = 90 * time.Second

var tenants = []string{"north", "south"}

// content is how the mocks treat a task's record or prompt, whatever their health.
type content string

const (
	good content = "good"
	// invalid gets a rejection that the OpenAPI document declares.
	invalid content = "invalid"
	// bad gets an error that does not say whether it had an effect.
	bad content = "bad"
	// odd has its effect, and then the Python function returns a value that cannot be stored.
	odd content = "odd"
	// forbidden is refused by the model.
	forbidden content = "forbidden"
)

// contentOf reads a ref, which is both a task's ID and the name of its one record.
func contentOf(ref string) content {
	name, _, _ := strings.Cut(ref, "-")
	return content(name)
}

// lane is one event on one tool, with a service and a model of its own. One goroutine uses it at a time.
type lane struct {
	name    string
	site    *site
	event   event
	profile profile
	service *service
	model   *model
	// app serves the tool if that is a Python function.
	app *app

	random *rand.Rand
	// variant is consecutive among the lanes of an event, so that each day has every variant of a fault.
	variant uint64
	// large selects a backlog of 1,000 calls.
	large bool

	refs []string
	// queuedAt is when the good calls were all queued behind bad records. It is zero in other events.
	queuedAt time.Time
	// frozenAt is when a replica of the app was frozen. It is zero in other events.
	frozenAt time.Time
	// abandoned names the wait that cut the event short, if any.
	abandoned string
}

func newLane(s *site, e event, p profile, random *rand.Rand) *lane {
	return &lane{name: e.name + "-" + p.name, site: s, event: e, profile: p, random: random, service: newService(s.T, p), model: newModel(s.T)}
}

func (l *lane) tool() string { return l.name + "." + l.profile.operation() }

func (l *lane) status(choices ...int) int { return choices[l.variant%uint64(len(choices))] }

func (l *lane) backlog(usual int) int {
	if l.large {
		return 1000
	}
	return usual
}

func (l *lane) plan(ref string) store.NewTask {
	return store.NewTask{Input: lab.Plan(lab.Step{ID: "call", Tool: l.tool(), Request: json.RawMessage(l.profile.request(ref))})}
}

func (l *lane) agent(ref string) store.NewTask { return l.agentTask(l.profile.request(ref), false) }

func (l *lane) conversation(string) store.NewTask { return l.agentTask("Hello", true) }

func (l *lane) agentTask(prompt string, conversation bool) store.NewTask {
	const input = `{"model": %q, "tools": [%q], "prompt": %q, "conversation": %t}`
	return store.NewTask{Workflow: "agent", Input: fmt.Appendf(nil, input, l.name, l.tool(), prompt, conversation)}
}

func (l *lane) planOrAgent(ref string) store.NewTask {
	if l.random.IntN(3) == 0 {
		return l.agent(ref)
	}
	return l.plan(ref)
}

// submit creates n tasks, each in one of the given tenants, and returns their refs.
func (l *lane) submit(n int, c content, define func(ref string) store.NewTask, among []string) []string {
	if l.abandoned != "" {
		return nil
	}
	var tasks []store.NewTask
	for range n {
		ref := fmt.Sprintf("%s-%s-%d", c, l.name, len(l.refs))
		task := define(ref)
		task.TaskID = protocol.TaskID(ref)
		task.Tenant = among[l.random.IntN(len(among))]
		tasks = append(tasks, task)
		l.refs = append(l.refs, ref)
	}
	for batch := range slices.Chunk(tasks, 100) {
		l.site.SubmitAll(batch...)
	}
	return l.refs[len(l.refs)-n:]
}

// await waits for a condition. After a timeout, the lane submits and awaits nothing more.
func (l *lane) await(what string, condition func() bool) { l.awaitWithin(stepLimit, what, condition) }

func (l *lane) awaitWithin(limit time.Duration, what string, condition func() bool) {
	if l.abandoned == "" && !l.site.await(limit, condition) {
		l.abandoned = fmt.Sprintf("after %s waiting until %s", limit, what)
	}
}

func (l *lane) awaitAll(what string, refs []string, condition func(state) bool) {
	l.await(what, func() bool { return l.all(refs, condition) })
}

func (l *lane) all(refs []string, condition func(state) bool) bool {
	states := l.site.states()
	return !slices.ContainsFunc(refs, func(ref string) bool { return !condition(states[ref]) })
}

func (l *lane) awaitQueued(refs []string) {
	l.awaitAll("the calls are queued", refs, func(s state) bool { return s.operation != "" })
}

// callOnce submits a good plan, and waits until it has succeeded or needs an operator.
func (l *lane) callOnce() {
	l.awaitAll("a single call ends", l.submit(1, good, l.plan, tenants), func(s state) bool {
		return s.operation == "succeeded" || s.attention != ""
	})
}

// last keeps the mocks as they are for between d and 1.5 d. It sets the length of a fault, and
// never stands in for a condition.
func (l *lane) last(d time.Duration) {
	end := time.Now().Add(d + time.Duration(l.random.Int64N(int64(d/2))))
	l.await("a phase ends", func() bool { return time.Now().After(end) })
}
