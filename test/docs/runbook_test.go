//go:build release

package docs_test

import (
	"context"
	"encoding/json"
	"fmt"
	"net/http"
	"net/http/httptest"
	"net/url"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/leasehold/leasehold/internal/db/localpg"
	"github.com/leasehold/leasehold/internal/testutil/doctest"
	"github.com/leasehold/leasehold/internal/testutil/pgtest"
	"github.com/leasehold/leasehold/pkg/protocol"
	"github.com/leasehold/leasehold/pkg/store"
	"github.com/leasehold/leasehold/pkg/tools"

	"github.com/leasehold/leasehold/internal/testutil/exectest"
	"github.com/leasehold/leasehold/test/lab"
)

const failoverPage = "../../docs/operations/failover.md"

// newSite starts the processes on the primary. second is the other server's connection string.
func newSite(t *testing.T, db *pgtest.DB, second string) *site {
	t.Helper()
	u, err := url.Parse(second)
	if err != nil {
		t.Fatal(err)
	}
	dir := t.TempDir()
	r := &site{t: t, db: db, second: u.Host, bin: filepath.Join(dir, "bin"), witness: filepath.Join(dir, "witness.json")}
	if err := os.Mkdir(r.bin, 0o755); err != nil {
		t.Fatal(err)
	}
	r.w = lab.NewWorld(t, r, &programs)
	r.f = lab.NewTool(t)
	r.f.Change(func(f *lab.Tool) { f.Dedup = true })
	records := httptest.NewServer(http.HandlerFunc(r.records))
	t.Cleanup(records.Close)
	r.w.AddTool("key", r.f, tools.ClassIdempotencyKey, func(cfg map[string]any) {
		cfg["list"] = map[string]any{"url": records.URL, "whole": true, "operation_id": "/made_for"}
	})
	r.w.AddTool("mail", lab.NewTool(t), tools.ClassNone, nil)
	r.w.Override(map[string]string{"contract.witness_file": r.witness, "database.connect_timeout": "10s"})
	r.start()

	config := filepath.Join(dir, "leasehold.yaml")
	known, err := os.ReadFile(r.w.ConfigFile())
	if err != nil {
		t.Fatal(err)
	}
	text := fmt.Sprintf("%s\ndatabase: {dsn: %q}\ncontract: {witness_file: %q}\n", known, r.DSN("operator"), r.witness)
	if err := os.WriteFile(config, []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
	path := strings.Join([]string{r.bin, filepath.Dir(r.w.Program("leasehold")), db.Cluster.Binaries().Dir, os.Getenv("PATH")}, ":")
	r.environ = []string{
		"PATH=" + path, "LEASEHOLD_CONFIG=" + config, "PGCONNECT_TIMEOUT=10", "LAB_CLIENT=runbook",
		"OLD=" + db.Cluster.DSN(db.Name, localpg.Superuser), "NEW=" + second,
		"WORKER_LOGIN=" + login(t, db.DSN("worker")),
	}
	r.addCommand("old-primary-off", fmt.Sprintf("kill -QUIT %d", db.Cluster.Pid()))
	return r
}

// records serves the list of effects of the tool "key".
func (r *site) records(w http.ResponseWriter, _ *http.Request) {
	list := []map[string]any{}
	for _, id := range r.f.Operations() {
		list = append(list, map[string]any{"made_for": id})
	}
	_ = json.NewEncoder(w).Encode(list)
}

// login returns the user name in a connection string.
func login(t *testing.T, dsn string) string {
	t.Helper()
	u, err := url.Parse(dsn)
	if err != nil {
		t.Fatal(err)
	}
	return u.User.Username()
}

// addCommand creates a site-specific command.
func (r *site) addCommand(name, script string) {
	r.t.Helper()
	exectest.WriteProgram(r.t, filepath.Join(r.bin, name), "#!/bin/sh\nset -e\n"+script+"\n")
}

// runTask submits a task, and checks that it succeeds without a duplicate effect.
func (r *site) runTask(id string) protocol.RunID {
	r.t.Helper()
	run := r.w.Submit(store.NewTask{TaskID: protocol.TaskID(id), Input: lab.Chain("key", 2)})
	r.w.UntilRun(run, protocol.RunSucceeded)
	if d := r.f.Duplicates(); len(d) != 0 {
		r.t.Errorf("done twice: %v", d)
	}
	return run
}

// follow runs one procedure of the failover page.
func (r *site) follow(heading string) {
	r.t.Helper()
	r.run(doctest.Section(r.t, failoverPage, heading))
}

// recoverOrphan recovers, and checks that an effect without an operation is reported with a text.
func (r *site) recoverOrphan(lost protocol.OperationID, text string) {
	r.t.Helper()
	r.w.Probe.Reset()
	seen := r.recoverHistory() + r.run("```sh\nleasehold failover audit\n```\n")
	if !strings.Contains(seen, text) || !strings.Contains(seen, string(lost)+"\tkey\torphan") || !strings.Contains(seen, "-\tmail\tunauditable") {
		r.t.Errorf("the recovery did not report that %s was lost, or that mail has no list:\n%s", lost, seen)
	}
}

func TestPlannedSwitchoverRunbookRunsAsWritten(t *testing.T) {
	t.Parallel()
	db := pgtest.NewPrivate(t, pgtest.Replicated())
	r := newSite(t, db, db.Standby(t).DSN(db.Name, localpg.Superuser))
	r.runTask("before")
	r.run(doctest.Read(t, "../../docs/operations/retention.md"))
	for _, commands := range doctest.Blocks(doctest.Read(t, "../../docs/operations/scaling.md"), "sh") {
		r.run("```sh\n" + commands + "```\n")
	}
	r.run(strings.ReplaceAll(doctest.Read(t, "../../docs/operations/changing-settings.md"), "--tool payments", "--tool key"))
	r.run(doctest.Read(t, "../../docs/operations/replacing-a-platform.md"))
	r.run(doctest.Section(t, "../../docs/guides/stuck.md", "Pause a queue or a tool"))
	r.follow("Planned switchover")
	r.runTask("after")
}

func TestUnplannedFailoverRunbookRunsAsWritten(t *testing.T) {
	t.Parallel()
	db := pgtest.NewPrivate(t, pgtest.Replicated())
	r := newSite(t, db, db.Standby(t).DSN(db.Name, localpg.Superuser))
	lost := lab.OpID(r.runTask("before"), "lost")
	r.f.AddEffect(lost, nil)
	r.follow("Unplanned failover")
	r.recoverOrphan(lost, "unrecorded effect")
	r.runTask("after")
}

func TestRestoreRunbookRunsAsWritten(t *testing.T) {
	t.Parallel()
	db := pgtest.NewPrivate(t, pgtest.Replicated())
	r := newSite(t, db, db.Cluster.DSN(db.Name, localpg.Superuser))
	r.runTask("in-the-backup")
	backup := db.Backup(t)
	lost := r.runTask("after-the-backup")
	// Missing heartbeats reveal the loss. Wait for two, because the witness stores one before the
	// next is written.
	beat := r.w.Number(`SELECT beat FROM leasehold.contract_beat`)
	r.w.Until("two beats more", func() bool { return r.w.Number(`SELECT beat FROM leasehold.contract_beat`) >= beat+2 })
	// The restored server uses the old one's port.
	u, err := url.Parse(db.DSN("operator"))
	if err != nil {
		t.Fatal(err)
	}
	port, err := strconv.Atoi(u.Port())
	if err != nil {
		t.Fatal(err)
	}
	asked := filepath.Join(r.bin, "asked")
	if err := syscall.Mkfifo(asked, 0o600); err != nil {
		t.Fatal(err)
	}
	r.addCommand("start-restored", fmt.Sprintf("echo go >%s\nuntil pg_isready -q -h 127.0.0.1 -p %d; do sleep 0.1; done", asked, port))
	started := make(chan error, 1)
	var restored *localpg.Cluster
	go func() {
		var err error
		// Reading the FIFO blocks until the runbook calls start-restored.
		if _, err = os.ReadFile(asked); err == nil {
			restored, err = backup.Open(t.Context(), port)
		}
		started <- err
	}()
	r.run(doctest.Section(t, restorePage, "Restore a whole server"))
	r.recoverOrphan(lab.OpID(lost, "s1"), "lost or purged tasks")
	if err := <-started; err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		if err := restored.Stop(context.Background()); err != nil {
			t.Error(err)
		}
	})
	r.runTask("after-the-restore")
}

func TestClockJumpRunbookRunsAsWritten(t *testing.T) {
	t.Parallel()
	clock := lab.NewServerClock(t, lab.SharedDir(t))
	db := pgtest.NewPrivate(t, nil, clock.Env()...)
	r := newSite(t, db, db.Cluster.DSN(db.Name, localpg.Superuser))
	r.runTask("before")
	if err := clock.Ahead(20 * time.Minute); err != nil {
		t.Fatal(err)
	}
	gone := r.w.AcquireRun(r.w.Open("worker", nil), r.w.Submit(store.NewTask{Workflow: "unserved"}), time.Minute)
	if err := clock.Ahead(0); err != nil {
		t.Fatal(err)
	}
	r.follow("Clock jump")
	if left := r.w.Run(gone.Lease.RunID).Left; left > time.Minute {
		t.Errorf("a lease of a minute has %s left", left)
	}
	r.runTask("after")
}
