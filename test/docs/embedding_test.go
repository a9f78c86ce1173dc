//go:build ci

package docs_test

import (
	"bufio"
	"context"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/leasehold/leasehold/internal/testutil/doctest"
	"github.com/leasehold/leasehold/pkg/store"
)

func TestEmbeddingGuideProgramServesATaskAndDrains(t *testing.T) {
	t.Parallel()
	check := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	ctx, cancel := context.WithTimeout(t.Context(), 5*time.Minute)
	defer cancel()
	program := filepath.Join(t.TempDir(), "main")
	source := doctest.Blocks(doctest.Read(t, "../../docs/guides/embedding.md"), "go")[0]
	check(os.WriteFile(program+".go", []byte(source), 0o600))
	build, cmd := exec.CommandContext(ctx, "go", "build", "-o", program, program+".go"), exec.CommandContext(ctx, program)
	build.Stderr, cmd.Stderr = t.Output(), t.Output()
	check(build.Run())
	stdout, err := cmd.StdoutPipe()
	check(err)
	check(cmd.Start())
	defer func() {
		_ = cmd.Process.Signal(os.Interrupt) // Wait reports an early exit
		check(cmd.Wait())
	}()
	dsn, err := bufio.NewReader(stdout).ReadString('\n')
	check(err)
	operator, err := store.Open(ctx, store.Config{DSN: strings.TrimSpace(dsn)})
	check(err)
	defer operator.Close()
	created, err := operator.CreateTasks(ctx, store.Actor{Name: "test"}, []store.NewTask{
		{TaskID: "t", Workflow: "plan", Input: []byte(`{"steps":[{"id":"s","tool":"greet","request":"Ada"}]}`)},
	})
	check(err)
	for range time.Tick(50 * time.Millisecond) {
		run, err := operator.GetRun(ctx, created[0].RunID)
		check(err) // ctx limits the wait
		if strings.Contains(string(run.Result), "hello, Ada") {
			return
		}
	}
}
