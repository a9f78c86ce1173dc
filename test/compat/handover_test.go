//go:build compat

package compat_test

import (
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/leasehold/leasehold/test/lab"
)

// The test follows docs/operations/upgrading.md.
func TestFleetUnderLoadIsUpgradedAndRolledBack(t *testing.T) {
	t.Parallel()
	previous := previousPrograms(t)
	f := installFleet(t, previous)
	old := f.start(previous)
	stopLoad := f.startLoad()
	f.awaitProgress(30)
	f.leaveWaiting("upgraded", "returned")

	f.checkRefusedConfigurationChangesNothing()
	f.awaitProgress(30)

	f.command(current, "operator", "config", "validate").Must(t)
	f.command(current, "auditor", "run", "check", "--workflow", "order").Must(t)
	// The old dispatcher gets the responses of its calls only after the migration.
	respond := f.holdResponses()
	f.command(current, "superuser", "migrate", "up").Must(t)
	respond()
	stop(t, old...)
	upgraded := f.start(current)
	f.finishWaiting("upgraded")
	f.awaitProgress(maxBacklog)
	f.command(current, "operator", "doctor").Must(t)
	f.leaveWaiting("rolled-back")

	if result := f.command(current, "superuser", "migrate", "down"); result.Code == 0 || !strings.Contains(result.Errors, "stop") {
		t.Fatalf("migrate down beside running processes: %+v", result)
	}
	f.awaitProgress(30)

	f.config = f.File(readFile(t, f.config) + "edition: 2\n")
	// The new dispatcher gets the responses of its calls while it drains.
	respond = f.holdResponses()
	for _, p := range upgraded {
		p.Terminate()
	}
	awaitExit(t, upgraded[0]) // the worker
	respond()
	awaitExit(t, upgraded[1:]...)
	stopLoad() // nothing can be submitted between the next two commands
	f.command(current, "superuser", "migrate", "down").Must(t)
	f.command(previous, "superuser", "migrate", "up").Must(t)
	stopLoad = f.startLoad()
	f.start(previous)
	f.finishWaiting("returned", "rolled-back")
	f.awaitProgress(30)
	stopLoad()
	f.checkAllDone(previous)
}

// leaveWaiting submits tasks, and waits until each is parked between its two calls.
func (f *fleet) leaveWaiting(tasks ...string) {
	f.t.Helper()
	for _, task := range tasks {
		f.Exec(submitSQL, task, "signal")
	}
	f.Within(lab.Limit, 100*time.Millisecond, "the tasks wait for a signal", func() bool {
		return f.Number(`SELECT count(*) FROM leasehold.agent_runs JOIN leasehold.run_journal j USING (run_id, revision)
			WHERE task_id = ANY ($1) AND j.kind = 'park' AND j.payload->'events' ? 'proceed'`, tasks) == int64(len(tasks))
	})
}

// finishWaiting signals tasks of leaveWaiting, and waits until they have succeeded.
func (f *fleet) finishWaiting(tasks ...string) {
	f.t.Helper()
	f.Exec(`SELECT FROM unnest($1::text[]) task, leasehold.signal_task(task, 'proceed', '"go"')`, tasks)
	f.Within(lab.Limit, 100*time.Millisecond, "the signalled tasks succeed", func() bool {
		return f.Number(`SELECT count(*) FROM leasehold.agent_runs WHERE task_id = ANY ($1) AND status = 'succeeded'`, tasks) == int64(len(tasks))
	})
}

// checkRefusedConfigurationChangesNothing gives each command that begins an upgrade a configuration that only the previous release accepts.
func (f *fleet) checkRefusedConfigurationChangesNothing() {
	f.t.Helper()
	installed := func() string {
		return f.db.dump("--schema-only") + f.db.psql("--command", "TABLE leasehold.schema_version", "--command", "TABLE leasehold.schema_digest")
	}
	before := installed()
	environ := append(f.db.as("superuser"),
		"LEASEHOLD_CONFIG="+f.File(readFile(f.t, f.config)+"edition: 1\n"), "LEASEHOLD_SECRET="+strings.Repeat("secret", 6))
	for _, command := range [][]string{{"config", "validate"}, {"migrate", "up"}, {"serve", "--listen", "127.0.0.1:0", "--admin-listen", "127.0.0.1:0"}} {
		result := current.Run(f.t, f.t.TempDir(), environ, "fleet", command...)
		if said := result.Out + result.Errors; result.Code != 2 || !strings.Contains(said, "edition") || !strings.Contains(said, "CHANGELOG.md") {
			f.t.Errorf("%s exits with %d, want 2 and a pointer to the changelog:\n%s", command, result.Code, said)
		}
		if diff := cmp.Diff(before, installed()); diff != "" {
			f.t.Fatalf("%s has changed the database (-before +after):\n%s", command, diff)
		}
	}
}
