//go:build compat

package compat_test

import (
	"os/exec"
	"path/filepath"
	"testing"

	"github.com/leasehold/leasehold/pkg/protocol"
	"github.com/leasehold/leasehold/test/lab"
)

// client runs a client program of PostgreSQL as the superuser.
func (d database) client(t *testing.T, name string, args ...string) {
	t.Helper()
	args = append([]string{"--dbname", d.DSN("superuser")}, args...)
	if out, err := exec.CommandContext(t.Context(), filepath.Join(d.Binaries().Dir, name), args...).CombinedOutput(); err != nil {
		t.Fatalf("%s: %v\n%s", name, err, out)
	}
}

func TestReleasedProgramsRecoverARestoredDump(t *testing.T) {
	t.Parallel()
	forEachReleaseSince(t, 5, func(t *testing.T, release *tree) {
		u := newUpgrade(t, release, edition2)
		run := u.old.create("lost", "plan", `{steps: [{id: call, tool: refund, request: {task: lost/call}}]}`)
		call := lab.OpID(run, "call")
		dump := filepath.Join(t.TempDir(), "dump")
		u.new.migrate()
		u.db.client(t, "pg_dump", "--schema=leasehold", "--format=custom", "--file", dump)
		processes := u.old.start()
		u.old.UntilRun(run, protocol.RunSucceeded)
		stop(t, processes...)

		u.db.client(t, "pg_restore", "--clean", "--if-exists", "--single-transaction", dump)
		// This is refused unless the gate has closed by itself.
		u.old.cli("failover", "acknowledge", "--fenced", "--reason", "test")
		u.old.start()
		u.old.checkHolds(call, "failover")
		u.old.cli("operation", "resolve", string(call), "--happened", "--remote-id", "r-1", "--result", "{}", "--reason", "test")
		u.old.UntilRun(run, protocol.RunSucceeded)
		u.checkEffects(t, map[string]int{"lost/call": 1})
	})
}
