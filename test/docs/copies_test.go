//go:build ci

package docs_test

import (
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/leasehold/leasehold/internal/testutil/doctest"
	"github.com/leasehold/leasehold/internal/testutil/pgtest"
	"github.com/leasehold/leasehold/pkg/protocol"
	"github.com/leasehold/leasehold/pkg/store"
	"github.com/leasehold/leasehold/pkg/tools"

	"github.com/leasehold/leasehold/test/lab"
	"github.com/leasehold/leasehold/test/lab/labtest"
)

const copiesPage = "../../docs/operations/copies.md"

// deployment is production or staging. It has its own witness, and one service behind all its tools.
type deployment struct {
	*lab.World
	t       *testing.T
	service *lab.Tool
	witness string
	route   string // the tool for notifications
}

func newDeployment(t *testing.T, db lab.Database, route string) *deployment {
	t.Helper()
	d := &deployment{lab.NewWorld(t, db, &programs), t, lab.NewTool(t), filepath.Join(t.TempDir(), "witness"), route}
	d.Override(map[string]string{"contract.witness_file": d.witness})
	for _, name := range []string{"mail", route} {
		d.AddTool(name, d.service, tools.ClassNone, nil)
	}
	for name, entry := range map[string]string{
		"person":   "on_cancel: person}",
		"complete": "on_cancel: complete}",
		"cancel":   "on_cancel: cancel}, cancel: {url: '" + d.service.URL + "/effects', answers: [{pointer: /state, in: [done], means: rejected}]}",
		"guarded":  "second_person: true}",
		"once":     "once_within: 1h, intent_key: [/step]}",
	} {
		d.AddToolFromYAML(name, fmt.Sprintf(`{url: '%s/effects', timeout: 2s, key: {header: Idempotency-Key}, query: {url: '%[1]s/effects'},
  capabilities: {class: idempotency_key, retention: 24h, max_request: 2s, %s}`, d.service.URL, entry))
	}
	return d
}

// start starts the three roles, and returns the reconciler first.
func (d *deployment) start() []*lab.Process {
	notify := fmt.Sprintf("notify: [{tool: %s, events: [approval, review, failed]}]\n", d.route)
	config := d.File(doctest.Read(d.t, d.ConfigFile()) + notify)
	var processes []*lab.Process
	for _, role := range []string{"reconciler", "worker", "dispatcher"} {
		processes = append(processes, d.Start("guideapp", d.As(role), lab.WithFile(config)))
	}
	return processes
}

func (d *deployment) operator(args ...string) lab.CommandResult {
	return d.Leasehold(append(d.AsOperator(), "LEASEHOLD_CONTRACT_WITNESS_FILE="+d.witness), args...)
}

// follow runs a page's commands with $COPY set to the database of target, in a shell that is set up for d.
func (d *deployment) follow(markdown string, target lab.Database, user string) string {
	d.t.Helper()
	return doctest.Run(d.t, markdown, append(d.AsOperator(), "COPY="+target.DSN("operator"), "USER="+user, "LEASEHOLD_CONTRACT_WITNESS_FILE="+d.witness,
		"LEASEHOLD_SERVER="+d.service.URL, "PATH="+filepath.Dir(d.Program("leasehold"))+":"+os.Getenv("PATH")))
}

func (d *deployment) submitPlan(steps string) protocol.RunID {
	return d.Submit(store.NewTask{Input: []byte(`{"steps":[` + steps + `]}`)})
}

// startBusyProduction returns a running installation with unfinished work of every kind.
func startBusyProduction(t *testing.T, db *pgtest.DB) (*deployment, []*lab.Process) {
	t.Helper()
	d := newDeployment(t, db, "chat")
	d.service.Change(func(f *lab.Tool) {
		f.Arrived = func(a *lab.Arrival) {
			switch a.Step {
			case "book":
			case "refused":
				a.Respond(http.StatusUnprocessableEntity, `{}`)
			default:
				a.Drop()
			}
		}
		f.Lookup = func(w http.ResponseWriter, _ protocol.OperationID) bool {
			w.WriteHeader(http.StatusServiceUnavailable)
			return true
		}
	})
	processes := d.start()
	processes[0].Ready()
	const book = `{"id":"book","tool":"%s","request":{},"compensate":{"tool":"complete","request":{}}},`
	for _, tool := range []string{"person", "complete", "cancel", "guarded"} {
		run := d.submitPlan(fmt.Sprintf(book+`{"id":"lost","tool":"%[1]s","request":{},"needs":["book"]}`, tool))
		d.UntilOp(lab.OpID(run, "lost"), protocol.OperationUnknown)
	}
	d.submitPlan(fmt.Sprintf(book+`{"id":"held","tool":"mail","request":{},"needs":["book"],"approval":true}`, "mail"))
	d.submitPlan(fmt.Sprintf(book+`{"id":"refused","tool":"mail","request":{},"needs":["book"]}`, "mail"))
	d.Submit(store.NewTask{TaskID: `-an "odd" id`, Workflow: "trial", Input: []byte(`{}`)})
	d.operator("schedule", "create", "often", "--cron", "@every 1s", "-f", d.File("workflow: trial\ninput: {}\n")).Must(t)
	for what, tasks := range map[string]string{"an undo": "compensate/%", "a notification": "notify/%"} {
		d.Until(what+" is under way", func() bool {
			return d.Number(`SELECT count(*) FROM leasehold.tool_operations o JOIN leasehold.agent_runs r USING (run_id)
				WHERE r.task_id LIKE $1 AND o.status = 'unknown'`, tasks) > 0
		})
	}
	d.Until("children sleep", func() bool {
		return d.Number(`SELECT count(*) FROM leasehold.agent_runs WHERE task_id LIKE 'child/%' AND status = 'running'`) > 1
	})
	return d, processes
}

func stopAll(processes []*lab.Process) {
	for _, p := range processes {
		p.Terminate()
		p.Wait()
	}
}

func TestStagingCopySendsNothingForInheritedTasks(t *testing.T) {
	t.Parallel()
	db := pgtest.NewPrivate(t, pgtest.Replicated())
	production, processes := startBusyProduction(t, db)
	page := doctest.Section(t, copiesPage, "Make a staging copy")
	script, _, _ := strings.Cut(page, "Run it until")
	const run = `bash end-inherited.sh "$USER"`
	refuses := func(why string) { // the operator confirms nothing
		t.Helper()
		const actions = `SELECT count(*) FROM leasehold.audit_log WHERE database_role = 'test_operator'`
		before := production.Number(actions)
		printed := production.follow(script+shellBlock(run+" <<<no || true"), db, "ann")
		if !strings.Contains(printed, why) || production.Number(actions) != before {
			t.Fatalf("on production, the script must stop with %q and change nothing:\n%s", why, printed)
		}
	}
	refuses("Leasehold is running")
	stopAll(processes[2:])
	unsent := production.submitPlan(`{"id":"unsent","tool":"mail","request":{}}`)
	production.UntilOp(lab.OpID(unsent, "unsent"), protocol.OperationPrepared)
	stopAll(processes[:2])
	production.submitPlan(`{"id":"unstarted","tool":"mail","request":{}}`)
	production.operator("failover", "durability", "synchronous", "--reason", "the copy has no standby").Must(t)
	refuses("not a new copy")
	if err := db.Cluster.Restart(t.Context()); err != nil {
		t.Fatal(err)
	}
	refuses("nothing was changed")

	clone := labtest.NewServer(t, db, db.Backup(t).Start(t))
	staging := newDeployment(t, clone, "staging-chat")
	witnessed := doctest.Read(t, production.witness)
	production.follow(doctest.Section(t, copiesPage, "Rehearse a restore"), clone, "ann")
	if gate := staging.Text(`SELECT leasehold.gate_state()`); gate != "closed" {
		t.Fatalf("the gate is %s after the rehearsal", gate)
	}
	// One operator alone cannot resolve the call of the tool with second_person.
	production.follow(script+shellBlock(run+" <<<copy")+"```text\na second operator must confirm\nstill open\n```\n", clone, "ann")
	production.follow(strings.Replace(page, run, run+" || bash end-inherited.sh ann", 1), clone, "bob")
	if doctest.Read(t, production.witness) != witnessed {
		t.Error("production's witness has changed")
	}

	staging.service.Change(func(f *lab.Tool) {
		f.Arrived = func(a *lab.Arrival) {
			if a.Step == "refused" {
				a.Respond(http.StatusUnprocessableEntity, `{}`)
			}
		}
	})
	staging.start()
	staging.Until("the route exists", func() bool { // it announces no failure from before its first poll
		return staging.Number(`SELECT count(*) FROM leasehold.notification_routes WHERE tool_name = $1`, staging.route) == 1
	})
	staging.UntilRun(staging.Submit(store.NewTask{TaskID: "new", Input: lab.Chain("once", 1)}), protocol.RunSucceeded)
	failed := staging.Submit(store.NewTask{TaskID: "failing", Input: lab.Plan(lab.Step{ID: "refused", Tool: "mail"})})
	staging.UntilCount("the new failure is announced", 3, func() int { return len(staging.service.All()) })
	if all := staging.service.All(); len(all) != 3 || !strings.Contains(string(all[2].Body), failed.String()) {
		t.Errorf("staging has sent more than the calls of its own tasks: %+v", all)
	}
	staging.Until("nothing is left that could be sent", func() bool {
		return staging.Number(`SELECT (SELECT count(*) FROM leasehold.worker_leases) + (SELECT count(*) FROM leasehold.schedules WHERE due_at IS NOT NULL)
			+ count(*) FROM leasehold.tool_operations WHERE status IN ('prepared', 'dispatching', 'unknown')`) == 0
	})
	if status := staging.operator("failover", "status"); !strings.Contains(status.Errors, "the recovery has ended") {
		t.Errorf("%+v", status)
	}
	staging.operator("doctor", "--ledger").Must(t)
	if owed := staging.operator("operation", "list", "--undo-failed").Must(t); owed != "" {
		t.Errorf("staging's operators are asked to retry production's undos:\n%s", owed)
	}
	staging.operator("schedule", "resume", "often", "--reason", "staging needs it").Must(t)
}

func TestEmptyWitnessKeepsARestartedServerClosed(t *testing.T) {
	t.Parallel()
	db := pgtest.NewPrivate(t, pgtest.Replicated())
	original := newDeployment(t, db, "chat")
	restart := func() {
		t.Helper()
		if err := db.Cluster.Restart(t.Context()); err != nil {
			t.Fatal(err)
		}
	}
	loseWitness := func() {
		t.Helper()
		if err := os.Remove(original.witness); err != nil {
			t.Fatal(err)
		}
	}
	staysClosed := func(d *deployment) {
		t.Helper()
		reconciler := d.start()[0]
		reconciler.AwaitLog("docs/operations/copies.md")
		reconciler.AwaitLog("empty_witness")
		if a := d.operator("failover", "open", "--reason", "test"); a.Code != 4 || len(d.service.All()) > 0 {
			t.Fatalf("%d mails were sent, and failover open gives %+v", len(d.service.All()), a)
		}
	}

	// The first reconciler of a database has an empty witness too.
	restart()
	reconciler := original.Start("reconciler").Ready()
	original.Until("the database is marked", func() bool { return original.Text(`SELECT leasehold.is_witnessed()::text`) == "true" })
	// This reconciler remembers a heartbeat.
	reconciler.Freeze()
	loseWitness()
	restart()
	reconciler.Thaw()
	original.Until("the witness is written again", func() bool {
		_, err := os.Stat(original.witness)
		return err == nil && original.Text(`SELECT leasehold.gate_state()`) == "open"
	})
	stopAll([]*lab.Process{reconciler})

	mail := original.Submit(store.NewTask{Input: lab.Chain("mail", 1)})
	staysClosed(newDeployment(t, labtest.NewServer(t, db, db.Backup(t).Start(t)), "chat"))

	loseWitness()
	restart()
	staysClosed(original)
	original.operator("failover", "open", "--original-server", "--reason", "the witness was on a temporary disk").Must(t)
	original.UntilRun(mail, protocol.RunSucceeded)
	if n := original.Number(`SELECT count(*) FROM leasehold.lost_history`); n > 0 {
		t.Error("a recovery has started")
	}
}
