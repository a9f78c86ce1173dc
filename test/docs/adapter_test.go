package docs_test

import (
	"context"
	"flag"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	// What is built below, and `go test` does not see.
	"github.com/leasehold/leasehold/internal/testutil/doctest"
	_ "github.com/leasehold/leasehold/pkg/command"
	_ "github.com/leasehold/leasehold/pkg/tools/toolstest"
)

var update = flag.Bool("update", false, "write the example's files into docs/guides/writing-an-adapter.md")

const (
	toolsPage = "../../docs/guides/writing-an-adapter.md"
	example   = "../../examples/customadapter"
)

func TestTheFilesInTheSectionOnAdaptersAreTheExamples(t *testing.T) {
	t.Parallel()
	text := doctest.Read(t, toolsPage)
	want := withFiles(t, text, example)
	if text == want {
		return
	}
	if !*update {
		t.Fatal("docs/guides/writing-an-adapter.md shows other files than examples/customadapter has: go test ./test/docs -run Files -update")
	}
	if err := os.WriteFile(toolsPage, []byte(want), 0o644); err != nil {
		t.Fatal(err)
	}
}

// A stranger with an empty folder and this checkout.
func TestTheSectionOnAdaptersLeadsFromAnEmptyFolderToATicket(t *testing.T) {
	t.Parallel()
	root, err := filepath.Abs("../..")
	if err != nil {
		t.Fatal(err)
	}
	// The files that it copies: a test's result depends on what it has opened.
	for _, file := range []string{"ticket/desk_test.go", "ticket/ticket_test.go", "desk/main.go"} {
		if _, err := os.ReadFile(filepath.Join(example, file)); err != nil {
			t.Fatal(err)
		}
	}
	ctx, cancel := context.WithTimeout(t.Context(), 8*time.Minute)
	defer cancel()
	text := doctest.Read(t, toolsPage)
	cmd := exec.CommandContext(ctx, "bash", "--norc", "-c", script(t, text))
	// A group of its own, to be ended with all that was started in it.
	cmd.SysProcAttr = &syscall.SysProcAttr{Setpgid: true}
	cmd.Cancel = func() error { return syscall.Kill(-cmd.Process.Pid, syscall.SIGTERM) }
	cmd.WaitDelay = 30 * time.Second
	cmd.Dir = t.TempDir()
	for _, v := range os.Environ() {
		if !strings.HasPrefix(v, "LEASEHOLD_") {
			cmd.Env = append(cmd.Env, v)
		}
	}
	cmd.Env = append(cmd.Env, "LEASEHOLD="+root, "GOWORK=off",
		// What this module is built of is here already, and was verified then.
		"GOPROXY=file://"+goEnv(t, "GOMODCACHE")+"/cache/download,"+goEnv(t, "GOPROXY"), "GOSUMDB=off")
	if out, err := cmd.CombinedOutput(); err != nil {
		t.Errorf("%v\n%s", err, out)
	} else {
		t.Logf("%s", out)
	}
}

func goEnv(t *testing.T, name string) string {
	t.Helper()
	out, err := exec.CommandContext(t.Context(), "go", "env", name).Output()
	if err != nil {
		t.Fatal(err)
	}
	return strings.TrimSpace(string(out))
}
