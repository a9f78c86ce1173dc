//go:build ci

package cli_test

import (
	"encoding/json"
	"slices"
	"strings"
	"testing"

	"github.com/leasehold/leasehold/internal/cli"
	"github.com/leasehold/leasehold/internal/testutil/ledgertest"
	"github.com/leasehold/leasehold/pkg/store"
)

func TestDoctorWindowsCoverEveryRunOnce(t *testing.T) {
	t.Parallel()
	s := &served{Scene: ledgertest.New(t), t: t, dir: t.TempDir()}
	s.AddHistory(1, 12)
	// The open operation's run is the oldest but for the history.
	s.Plan("mail", approvalTool, `{}`)
	for range 4 {
		s.Cancel(s.Plan("mail", unsafeTool, `{}`)[0])
	}
	s.Exec(`BEGIN; SET LOCAL session_replication_role = replica; UPDATE leasehold.agent_runs SET revision = revision + 5; COMMIT`)
	doctor := func(args ...string) (runs []string, w store.DoctorWindow, said string) {
		t.Helper()
		code, out, said := s.run(append([]string{"doctor", "--ledger", "-o", "json", "--set", "database.dsn=" + s.DB.DSN("auditor")}, args...)...)
		var report struct {
			Findings []store.Finding
			Window   store.DoctorWindow
		}
		if err := json.Unmarshal([]byte(out), &report); err != nil || code != cli.ExitConflict || len(report.Findings) != 1 {
			t.Fatalf("doctor %v: exit code %d, %v\n%s%s", args, code, err, out, said)
		}
		for _, r := range report.Findings[0].Rows {
			runs = append(runs, r.Subject)
		}
		slices.Sort(runs)
		return runs, report.Window, said
	}
	all, w, said := doctor()
	if len(all) != 15 || w != (store.DoctorWindow{}) || strings.Contains(said, "--cursor") {
		t.Fatalf("a small database: %d runs, %+v\n%s", len(all), w, said)
	}
	newest, w, said := doctor("--runs", "3")
	if want := append([]string{all[10]}, all[12:]...); !slices.Equal(newest, want) || !strings.Contains(said, "--cursor "+all[12]) {
		t.Errorf("the first window has %v, want %v\n%s", newest, want, said)
	}
	if next, _, _ := doctor("--runs", "3", "--cursor", w.From.String()); !slices.Equal(next, all[9:12]) {
		t.Errorf("the second window has %v, want %v", next, all[9:12])
	}
	for _, args := range [][]string{{"--runs", "5", "--all"}, {"--runs", "0"}} {
		if got, _, said := doctor(args...); !slices.Equal(got, all) || strings.Contains(said, "--cursor") {
			t.Errorf("%v: %v, want %v\n%s", args, got, all, said)
		}
	}
	for _, args := range [][]string{{"--runs", "-1"}, {"--cursor", "x"}, {"--runs", "0", "--cursor", all[0]}} {
		if code, _, said := s.run(append([]string{"doctor"}, args...)...); code != cli.ExitUsage || !strings.Contains(said, args[0]) {
			t.Errorf("%v: exit code %d\n%s", args, code, said)
		}
	}
}
