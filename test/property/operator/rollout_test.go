//go:build suite

package operator_test

import (
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/leasehold/leasehold/test/lab"
	"github.com/leasehold/leasehold/test/property/operator/internal/script"
)

// A rollout replaces the processes of a site one at a time. A new process has the second release of the
// chain, the tools of newTools, and a rule that keeps the tenant keptJob.

// newTools are those that differ from tools.
var newTools = map[string]tool{
	"grant": {approval: true},
	"bonus": {once: true},
	"relay": {retention: time.Hour},
}

// fleet names the processes of a site with a rollout. Other sites have the first three.
var fleet = []string{"worker", "dispatcher", "reconciler", "worker2", "reconciler2"}

const keptJob = "kept"

func (s scenario) hasRollout() bool { return strings.Contains(toJSON(s.Rounds), `"roll `) }

// addRollout rolls forwards and back, each in its own order, and then half forwards.
func (g *generator) addRollout(s scenario) {
	s.Jobs[keptJob] = job{Kind: planJob, Steps: []script.Step{{ID: "s1", Kind: script.Wait}}}
	s.Rounds[0] = append(s.Rounds[0], keptJob+" submit")
	s.Rounds[1] = append(s.Rounds[1], keptJob+" cancel")
	for i, process := range slices.Concat(g.Perm(len(fleet)), g.Perm(len(fleet)), g.Perm(len(fleet))[:3]) {
		s.Rounds[i+1] = append(s.Rounds[i+1], "roll "+fleet[process])
		if strings.HasPrefix(fleet[process], "reconciler") {
			s.Rounds[i+1] = append(s.Rounds[i+1], "age")
		}
		if i == 2*len(fleet)-1 || g.chance(20) {
			s.Rounds[i+1] = append(s.Rounds[i+1], "dismiss")
		}
	}
	for _, tool := range slices.Sorted(maps.Keys(newTools)) {
		if g.chance(50) { // so that calls are queued when the rule comes
			s.Rounds[0] = slices.Insert(s.Rounds[0], 0, "pause "+tool)
			s.Rounds[2] = append(s.Rounds[2], "resume "+tool)
		}
	}
}

// rolloutJob returns a job that the rollout concerns, or sometimes any other.
func (g *generator) rolloutJob() job {
	j := g.job()
	switch g.IntN(6) {
	case 0:
		return job{Kind: invoiceJob, Steps: []script.Step{{ID: "s1", Tool: "bonus"}}}
	case 1:
		return job{Kind: chainJob, Steps: []script.Step{{ID: "s1", Tool: g.pick("post", "wire")}, {ID: "s2", Tool: "post"}, {ID: "s3", Tool: "mail"}}}
	}
	if j.Kind == planJob || j.Kind == familyJob {
		first := script.Step{ID: g.id(), Tool: "relay", Fault: g.pick(loseResponse, loseResponse, dropRequest, unauthorized)}
		if g.chance(40) {
			first.Tool, first.Fault = "grant", g.fault(30)
		}
		j.Steps = slices.Insert(j.Steps, 0, first)
	}
	return j
}

// roll replaces a process with one of the other version. The judge expects the new rules while any process has them.
func (t *trial) roll(name string) {
	guarded := len(t.rolled) > 0
	if t.rolled[name] {
		delete(t.rolled, name)
	} else {
		t.rolled[name] = true
	}
	if len(t.rolled) == 0 {
		t.note("unguard")
	}
	old := t.roles[name]
	t.startRole(name).Ready().AwaitLog("role started")
	old.Terminate()
	old.Wait()
	if !guarded {
		t.rest() // calls that were claimed before the report
		t.note("guard")
	}
}

// finishRollout replaces the remaining processes if the cause of a run asks for that, and reports whether it did.
func (t *trial) finishRollout() bool {
	disputed := func(r run) bool { return strings.Contains(r.Cause.Summary, "until the processes agree") }
	if t.strayConfig != "" || len(t.rolled) == 0 || t.rolled["console"] ||
		!slices.ContainsFunc(t.jobs, func(j *activeJob) bool { return slices.ContainsFunc(j.runs, disputed) }) {
		return false
	}
	for _, name := range fleet {
		if !t.rolled[name] {
			t.roll(name)
		}
	}
	t.change("console")
	return true
}

func (s *site) startRole(name string) *lab.Process {
	config, release := s.config, "old"
	if s.rolled[name] {
		config, release = s.newConfig, "new"
	}
	s.roles[name] = s.Start("node", s.As(strings.TrimSuffix(name, "2")), lab.WithFile(config), lab.Env(script.ReleaseVariable+"="+release))
	return s.roles[name]
}

// dismiss drops the reports of stopped processes.
func (t *trial) dismiss() {
	t.must("tool dismiss", "--all")
}

// age makes the kept task old for one pass of the reconciler that would purge it, while the other keeps it.
// The purge of a newer task shows that the pass is over.
func (t *trial) age() {
	if t.rolled["reconciler"] == t.rolled["reconciler2"] {
		return
	}
	shift := func(task, by string) {
		t.Exec(fmt.Sprintf(`BEGIN; SET LOCAL session_replication_role = replica;
			UPDATE leasehold.agent_runs SET finished_at = finished_at + '%s' WHERE task_id = '%s'; COMMIT`, by, task))
	}
	shift(keptJob, "-2 hours")
	// Either reconciler may purge a marker. The pauses between their passes are about equal.
	for range 3 {
		marker := fmt.Sprint("marker", t.note("age").index)
		t.must("task create", "-f", t.File(fmt.Sprintf(`{"task_id": %q, "workflow": "unserved"}`, marker)))
		t.must("run cancel", marker)
		shift(marker, "-2 hours")
		t.Until("a pass has purged the marker", func() bool {
			return t.Number(`SELECT count(*) FROM leasehold.agent_tasks WHERE task_id = $1 AND purged_at IS NULL`, marker) == 0
		})
	}
	shift(keptJob, "2 hours")
}

// firstSentGuarded reports whether the new rules have been in force since the first request of e's operation.
func (v *verdict) firstSentGuarded(e event) bool {
	return v.guardedSince > 0 && v.firstRequests[e.operation] > v.guardedSince
}
