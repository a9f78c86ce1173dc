//go:build release

package mcp_test

import (
	"fmt"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"testing"

	"github.com/leasehold/leasehold/pkg/protocol"
	"github.com/leasehold/leasehold/pkg/store"
	"github.com/leasehold/leasehold/test/lab"
	"github.com/leasehold/leasehold/test/lab/labtest"
)

func TestYAMLToolsCallRealServersOverStdio(t *testing.T) {
	t.Parallel()
	commands := install(t)
	w := labtest.New(t, &programs)
	dir, err := filepath.EvalSymlinks(t.TempDir())
	if err != nil {
		t.Fatal(err)
	}
	dispatcher := start(t, w, fmt.Sprintf(`
tools:
  - name: files.write
    kind: mcp
    slots: 2
    config:
      server: {command: %[1]s/mcp-server-filesystem, args: [%[2]s]}
      tool: write_file
      timeout: 20s
  - name: memory.create
    kind: mcp
    slots: 2
    config:
      server:
        command: %[1]s/mcp-server-memory
        env: [{name: MEMORY_FILE_PATH, value: %[2]s/memory.jsonl}]
      tool: create_entities
      query: {tool: open_nodes, arguments: {names: ["${request/entities/0/name}"]}, found: /entities/0}
      capabilities: {class: operation_query}
      timeout: 20s
`, commands, dir))
	run := w.Submit(store.NewTask{Input: lab.Plan(
		lab.Step{ID: "write", Tool: "files.write", Request: map[string]any{"path": dir + "/a", "content": "x"}},
		lab.Step{ID: "remember", Tool: "memory.create", Needs: []string{"write"}, Request: map[string]any{"entities": []any{
			map[string]any{"name": "order", "entityType": "order", "observations": []any{"paid"}},
		}}},
	)})
	w.UntilRun(run, protocol.RunSucceeded)
	if raw, err := os.ReadFile(dir + "/a"); err != nil || string(raw) != "x" {
		t.Errorf("the file holds %q, %v", raw, err)
	}
	for _, step := range []string{"write", "remember"} {
		if row := w.Op(lab.OpID(run, step)); row.Status != "succeeded" {
			t.Errorf("%s: %+v", step, row)
		}
	}
	pids := processesUsing(t, dir)
	if len(pids) < 2 {
		t.Fatalf("the servers are processes %v", pids)
	}
	dispatcher.Terminate()
	dispatcher.Wait()
	w.Until("the end of the dispatcher's servers", func() bool { return len(living(pids)) == 0 })
}

// processesUsing lists the processes that have dir in their arguments or environment. Those are the
// MCP servers and their children.
func processesUsing(t *testing.T, dir string) (pids []int) {
	t.Helper()
	folders, err := filepath.Glob("/proc/[0-9]*")
	if err != nil {
		t.Fatal(err)
	}
	for _, folder := range folders {
		args, _ := os.ReadFile(filepath.Join(folder, "cmdline"))
		environ, _ := os.ReadFile(filepath.Join(folder, "environ"))
		if !strings.Contains(string(args)+string(environ), dir) {
			continue
		}
		pid, err := strconv.Atoi(filepath.Base(folder))
		if err != nil {
			t.Fatal(err)
		}
		pids = append(pids, pid)
	}
	return pids
}

func living(pids []int) (left []int) {
	for _, pid := range pids {
		stat, err := os.ReadFile("/proc/" + strconv.Itoa(pid) + "/stat")
		if err == nil && !strings.Contains(string(stat), ") Z ") {
			left = append(left, pid)
		}
	}
	return left
}
