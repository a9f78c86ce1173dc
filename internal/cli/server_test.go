//go:build ci

package cli_test

import (
	"path/filepath"
	"regexp"
	"strings"
	"testing"
)

func TestOutputMatchesBetweenServerAndDatabase(t *testing.T) {
	t.Parallel()
	s := serve(t)
	if code, out, said := s.as("otto", "task", "create", "-f", s.file("first.yaml", "{task_id: b/c, workflow: w}\n")); code != 0 {
		t.Fatalf("create: %d %s %s", code, out, said)
	}
	// Use a separate call, because the tasks of one call share their creation time.
	tasks := s.file("tasks.yaml", "{task_id: a, workflow: w, queue: bulk, input: {n: 12345678901234567890}}\n")
	code, out, said := s.as("otto", "task", "create", "-f", tasks, "-o", "json")
	if code != 0 || strings.Count(out, "run_id") != 1 {
		t.Fatalf("create: %d %s %s", code, out, said)
	}
	run := regexp.MustCompile(`"run_id": *"([^"]+)"`).FindStringSubmatch(out)[1]
	if code, out, said := s.as("otto", "queue", "pause", "bulk", "--reason", "a test"); code != 0 {
		t.Fatalf("pause: %d %s %s", code, out, said)
	}
	for _, args := range [][]string{
		{"task", "list"},
		{"task", "show", "b/c"},
		{"task", "show", "a", "-o", "json"},
		{"run", "list", "-o", "json"},
		{"run", "list", "--task", "a"},
		{"run", "list", "--status", "succeeded"},
		{"run", "show", run},
		{"run", "show", run, "-o", "json"},
		{"operation", "list"},
		{"operation", "list", "--run", run, "-o", "json"},
		{"queue", "list", "-o", "json"},
		{"run", "watch", "00000000-0000-7000-8000-000000000001"},
		{"task", "show", "nothing"},
		{"run", "show", "00000000-0000-7000-8000-000000000001"},
		{"operation", "show", "default/x/y/1"},
		{"task", "create", "-f", tasks, "-o", "json"},
	} {
		code, out, _ := s.run(append([]string{"--config", s.config}, args...)...)
		gotCode, gotOut, said := s.as("otto", args...)
		if gotCode != code || gotOut != out {
			t.Errorf("%s: %d %q %s; the database says %d %q", strings.Join(args, " "), gotCode, gotOut, said, code, out)
		}
	}
	if code, out, said := s.as("otto", "run", "cancel", run, "--reason", "a test"); code != 0 || !strings.Contains(out, "cancelled") {
		t.Errorf("cancel: %d %s %s", code, out, said)
	}
	if code, _, _ := s.as("otto", "run", "cancel", run, "--reason", "a test"); code != 4 {
		t.Errorf("cancel once more: %d", code)
	}
	if code, out, said := s.as("otto", "run", "watch", run); code != 7 || !strings.Contains(out, "cancel") {
		t.Errorf("watch: %d %s %s", code, out, said)
	}
	if code, out, said := s.as("vera", "top", "-o", "json"); code != 0 || !strings.Contains(out, `"gate": "open"`) || !strings.Contains(out, run[:8]) && !strings.Contains(out, `"running"`) {
		t.Errorf("top: %d %s %s", code, out, said)
	}
	if code, out, said := s.as("otto", "task", "retry", "a", "--reason", "a test"); code != 0 {
		t.Errorf("retry: %d %s %s", code, out, said)
	}
}

func TestServerModeRejectsBadCredentialsAndUnsupportedCommands(t *testing.T) {
	t.Parallel()
	s := serve(t)
	s.file("nobody", "lsh_nobody")
	s.file("empty", "\n")
	for _, c := range []struct {
		name, person string
		args         []string
		code         int
		says         string
	}{
		{"a viewer looks", "vera", []string{"queue", "list"}, 0, ""},
		{"a viewer pauses nothing", "vera", []string{"queue", "pause", "bulk", "--reason", "x"}, 1, "requires operator"},
		{"a stranger", "nobody", []string{"queue", "list"}, 1, "send a token"},
		{"no token", "empty", []string{"queue", "list"}, 2, "LEASEHOLD_TOKEN"},
		{"under another name", "otto", []string{"queue", "list", "--actor", "ann"}, 2, "--actor"},
		{"what needs the database", "otto", []string{"doctor"}, 2, "needs a direct database connection"},
		{"what needs the database, too", "otto", []string{"failover", "status"}, 2, "needs a direct database connection"},
	} {
		code, _, said := s.as(c.person, c.args...)
		if code != c.code || !strings.Contains(said, c.says) {
			t.Errorf("%s: %d %q; want %d, %q", c.name, code, said, c.code, c.says)
		}
	}
	if code, _, said := s.run("--server", "http://console.example.org", "--token-file", filepath.Join(s.dir, "otto"), "queue", "list"); code != 2 || !strings.Contains(said, "in the clear") {
		t.Errorf("over plain HTTP: %d %q", code, said)
	}
	if code, _, said := s.run("--server", "http://127.0.0.1:1", "--token-file", filepath.Join(s.dir, "otto"), "queue", "resume", "bulk", "--reason", "x"); code != 5 || strings.Contains(said, "lsh_") {
		t.Errorf("nobody there: %d %q", code, said)
	}
}
