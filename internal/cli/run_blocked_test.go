//go:build ci

package cli_test

import (
	"strings"
	"testing"

	"github.com/leasehold/leasehold/internal/testutil/ledgertest"
	"github.com/leasehold/leasehold/test/lab"
)

func TestBlockedRunIsListedAndContinued(t *testing.T) {
	t.Parallel()
	s, programs := ledgertest.New(t), lab.Programs{Root: "../..", Fast: true}
	run := s.Blocked().String()
	for _, c := range []struct {
		command, want string
		code          int
	}{
		{"blocked", "Call \"charge\" to pay\tCall \"payment\" to pay", 0},
		{"show " + run, `recorded: Call "charge" to pay; requested: Call "payment"`, 0},
		{"export " + run, `{"format":1,"run_id":"` + run, 0},
		{"export --workflow order", `"task_id":"blocked-order"`, 0},
		{"export", "either run or task ids, or --workflow", 2},
		{"export 01a22fc4-1dcf-706b-967d-6e75ee0e4e1d", "not found", 3},
		{"continue " + run, "--reason must be given", 2},
		{"continue " + run + " --dry-run", `past Call "charge" to pay`, 0},
		{"continue " + run + " --reason checked", "the run continues", 0},
		{"cancel " + run, "cancelled", 0},
		{"continue " + run + " --reason checked", "is not blocked", 4},
	} {
		got := programs.Run(t, t.TempDir(), []string{"LEASEHOLD_DATABASE_DSN=" + s.DB.DSN("operator")}, "leasehold", strings.Fields("run "+c.command)...)
		if got.Code != c.code || !strings.Contains(got.Out+got.Errors, c.want) {
			t.Errorf("run %s = %+v, want %q and exit code %d", c.command, got, c.want, c.code)
		}
	}
}

func TestContinueByFilterShowsWhatEachRunWouldRepeat(t *testing.T) {
	t.Parallel()
	for _, face := range []string{"cli", "remote-cli"} {
		s := serve(t)
		run := s.Blocked().String()
		s.Exec(`SET LOCAL session_replication_role = replica; UPDATE leasehold.run_journal SET payload = payload || '{"blocked_detail": {
			"sends": "Call payment", "repeats": true, "skips": [{"step_id": "charge", "operation_id": "op-1", "tool": "pay", "status": "succeeded"}]}}'
			WHERE kind = 'park' AND payload ? 'blocked'`)
		const allowed = `SELECT count(allowed)::text FROM leasehold.run_blocks`
		s.expect(face, "run continue --workflow order --dry-run", 200, run, "would send Call payment", "pay op-1 (succeeded)", "1 run(s) match")
		s.expect(face, "run continue --workflow order --reason test", 409, "skipped", "--repeat-effects")
		s.expect(face, "run continue "+run+" --reason test", 409, "--repeat-effects")
		if s.Text(allowed) != "0" {
			t.Fatal("a dry run or a refusal has let the run continue")
		}
		s.expect(face, "run continue --workflow order --repeat-effects --reason test", 200, run, "continued")
		if s.Text(allowed) != "1" {
			t.Error("the run has no permission")
		}
		s.expect(face, "run continue "+run+" --repeat-effects --reason test", 200, "the run continues")
	}
}
