//go:build suite && deploys

package python_test

import (
	"fmt"
	"maps"
	"math/rand/v2"
	"os"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/leasehold/leasehold/pkg/protocol"
	"github.com/leasehold/leasehold/pkg/store"
	"github.com/leasehold/leasehold/test/python/internal/deploy"
)

// The ways to roll a release out. Consecutive seeds take them in turn.
const (
	byReplacement = "replacement"
	besideOld     = "beside"
	releaseApart  = "apart"
)

var rollouts = []string{byReplacement, besideOld, releaseApart}

func TestDeploys(t *testing.T) {
	seed, until := seedSettings(t)
	least := len(rollouts)
	if os.Getenv("SEED") != "" {
		least = 1
	}
	var (
		mu    sync.Mutex // guards seed, least and total
		total = figures{}
		lanes sync.WaitGroup
	)
	next := func() (uint64, bool) {
		mu.Lock()
		defer mu.Unlock()
		seed++
		least--
		return seed - 1, least >= 0 || time.Now().Before(until) && !t.Failed()
	}
	// A seed often waits for a process, so several share the machine.
	for range rollouts {
		lanes.Go(func() {
			for seed, ok := next(); ok; seed, ok = next() {
				counted := figures{"seeds": 1}
				t.Run(fmt.Sprint("SEED=", seed), func(t *testing.T) { runDeploys(t, seed, counted) })
				t.Run(fmt.Sprint("SEED=", seed, ",tools"), func(t *testing.T) { runToolDeploys(t, seed, counted) })
				mu.Lock()
				for name, n := range counted {
					total[name] += n
				}
				mu.Unlock()
			}
		})
	}
	lanes.Wait()
	t.Logf("in all: %s", total)
}

// figures counts what happened, by name.
type figures map[string]int

func (f figures) String() string {
	var items []string
	for _, name := range slices.Sorted(maps.Keys(f)) {
		items = append(items, fmt.Sprint(name, ": ", f[name]))
	}
	return strings.Join(items, "; ")
}

// deployTrial takes the workflows of one seed through their edits together, so that they share each start of a process.
type deployTrial struct {
	*fleet

	random   *rand.Rand
	subjects []*subject
	orders   map[string]*order // by task
	figures  figures
	// reported has the runs that the latest `run check` listed.
	reported map[string]bool
}

// subject is a workflow with its edit, and what the operator does about that.
type subject struct {
	deploy.Change

	way way
	// byFilter has the operator continue runs by filter, not by id.
	byFilter bool
	// remedies has the versions that the operator has yet to try, in order.
	remedies []deploy.Workflow
	orders   []*order
	printed  bool
}

// order is a task, with its children and its later runs.
type order struct {
	*subject

	task, language string
	// signals is the number of waits that it may pass.
	signals int
	// asleep is set until a task from before the edit is signalled again.
	asleep bool
	// ran has the source of each version that may have executed it.
	ran map[string]bool
	// earlier is the number of its effects before the edit. It is -1 if the task came later.
	earlier int
	// mustFit is set while a rollback or a fix has to free it.
	mustFit bool
	// accepted has what the product showed before each `run continue`.
	accepted []shown
}

func (o *order) workflow() string { return fmt.Sprint(o.language, o.Old.Number) }

func runDeploys(t *testing.T, seed uint64, counted figures) {
	t.Helper()
	tr := &deployTrial{fleet: newFleet(t), random: rand.New(rand.NewPCG(seed, 0)), orders: map[string]*order{}, figures: counted}
	for _, c := range deploy.Generate(tr.random) {
		tr.subjects = append(tr.subjects, newSubject(c, tr.random))
	}
	old := tr.releaseOf(func(s *subject) deploy.Workflow { return s.Old })
	edited := tr.releaseOf(func(s *subject) deploy.Workflow { return s.New })
	rollout := rollouts[seed%uint64(len(rollouts))]

	tr.roll(whole(old))
	for wait := range deploy.Waits {
		tr.submit(fmt.Sprint("at", wait), func() int { return wait })
	}
	tr.settle()
	tr.check(whole(old))
	for _, o := range tr.orders {
		o.earlier = len(tr.service.effects(o.task))
		o.asleep = true
	}

	switch rollout {
	case besideOld:
		tr.roll(stage{app: edited, entries: edited, tools: edited, keepsWorkers: true})
	case releaseApart:
		tr.roll(tr.partial())
	default:
		tr.roll(whole(edited))
	}
	tr.wakeSome()
	tr.submit("fresh", func() int { return tr.random.IntN(deploy.Waits + 1) })
	tr.settle()
	if rollout != byReplacement {
		tr.roll(whole(edited))
		tr.wakeSome()
		tr.settle()
	}

	tr.operate()
	tr.judgeBlocks()
	tr.judgeEffects()
	counted["tasks"] = len(tr.orders)
	counted["runs"] = int(tr.Number(`SELECT count(*) FROM leasehold.agent_runs`))
	t.Logf("%s: %s", rollout, counted)
}

func (tr *deployTrial) releaseOf(version func(*subject) deploy.Workflow) *release {
	var workflows []deploy.Workflow
	for _, s := range tr.subjects {
		workflows = append(workflows, version(s))
	}
	return tr.newRelease(workflows)
}

// partial returns a stage in which each edit has reached one or two of the app, the entries and the tools.
func (tr *deployTrial) partial() stage {
	ahead := map[*subject]int{}
	for _, s := range tr.subjects {
		ahead[s] = 1 + tr.random.IntN(0b110)
	}
	part := func(bit int) *release {
		return tr.releaseOf(func(s *subject) deploy.Workflow {
			if ahead[s]&bit != 0 {
				return s.New
			}
			return s.Old
		})
	}
	return stage{app: part(0b001), entries: part(0b010), tools: part(0b100)}
}

// roll replaces the processes. It checks the runs once the outgoing workers can no longer move them.
func (tr *deployTrial) roll(next stage) {
	first := len(tr.workers) == 0
	tr.stop(next.keepsWorkers)
	if !first {
		tr.judgeBlocks()
		tr.check(next)
	}
	tr.start(next)
	tr.figures["deploys"]++
}

// submit creates a task for each workflow in each language.
func (tr *deployTrial) submit(name string, signals func() int) {
	var tasks []store.NewTask
	for _, s := range tr.subjects {
		for _, language := range []string{"go", "python"} {
			o := &order{subject: s, language: language, signals: signals(), ran: map[string]bool{}, earlier: -1}
			o.task = o.workflow() + "-" + name
			tr.orders[o.task] = o
			s.orders = append(s.orders, o)
			tasks = append(tasks, store.NewTask{TaskID: protocol.TaskID(o.task), Workflow: o.workflow(), Input: fmt.Appendf(nil, `{"task": %q}`, o.task)})
		}
	}
	tr.SubmitAll(tasks...)
}

// wakeSome lets most tasks pass further waits.
func (tr *deployTrial) wakeSome() {
	for _, s := range tr.subjects {
		for _, o := range s.orders {
			o.wake(tr.random.IntN(deploy.Waits + 1))
		}
	}
}

func (o *order) wake(waits int) {
	o.signals += waits
	o.asleep = o.asleep && waits == 0
}

// fault fails the test. The first fault of a workflow prints its source, which Go interprets step by step.
func (tr *deployTrial) fault(kind string, o *order, detail string) {
	tr.t.Helper()
	tr.figures["FAULT "+kind]++
	tr.t.Errorf("%s: %s (%s; %s): %s", kind, o.task, o.Edit.Name, o.way, detail)
	if o.printed {
		return
	}
	o.printed = true
	tr.t.Logf("before the edit:%s\nafter it:%s\njournal of %s:%s", o.Old.Python(), o.New.Python(), o.task, tr.Text(journalSQL, o.task))
}

// A blocked run parks again and again, so equal entries are listed once.
const journalSQL = `SELECT coalesce(string_agg(format(E'\n%s %s %s', to_char(at, 'MI:SS.MS'), task_id, entry), '' ORDER BY at), '') FROM (
	SELECT min(j.created_at) AS at, r.task_id, left(concat_ws(' ', j.kind, j.step_id, coalesce(j.payload -> 'blocked', j.payload)), 400) AS entry
	FROM leasehold.run_journal j JOIN leasehold.agent_runs r USING (run_id) WHERE r.input ->> 'task' = $1 GROUP BY r.run_id, 2, 3) e`
