//go:build release

package mcpendpoint_test

import (
	"bufio"
	"context"
	"encoding/json"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/leasehold/leasehold/internal/testutil/doctest"
	"github.com/leasehold/leasehold/internal/testutil/npmtest"
	"github.com/leasehold/leasehold/test/lab"
)

const (
	example    = "../../../examples/mcp-agent/"
	oldestNode = 26
)

// packages returns the pinned clients. The OpenAI Agents SDK has the example's version.
func packages(t *testing.T) []string {
	t.Helper()
	list := []string{
		"@modelcontextprotocol/client@2.6.0", "@modelcontextprotocol/sdk@1.32.3",
		"ai@7.1.25", "@ai-sdk/mcp@2.0.122", "@ai-sdk/openai-compatible@3.0.111",
	}
	var manifest struct{ Dependencies map[string]string }
	check(t, json.Unmarshal([]byte(doctest.Read(t, example+"package.json")), &manifest))
	for name, version := range manifest.Dependencies {
		list = append(list, name+"@"+version)
	}
	slices.Sort(list)
	return list
}

// install copies a script to a folder in which it can import the packages, and returns the copy's path.
func install(t *testing.T, script string) string {
	t.Helper()
	version, err := exec.CommandContext(t.Context(), "node", "--version").Output()
	var major int
	fmt.Sscanf(string(version), "v%d", &major)
	if major < oldestNode {
		t.Fatalf("the MCP clients need Node.js %d or later, but node --version gives %q (%v)", oldestNode, version, err)
	}
	dir := t.TempDir()
	check(t, os.Symlink(npmtest.Install(t, packages(t)...), filepath.Join(dir, "node_modules")))
	path := filepath.Join(dir, filepath.Base(script))
	check(t, os.WriteFile(path, []byte(doctest.Read(t, script)), 0o600))
	return path
}

// command passes on only PATH, so that no key or proxy of the developer's is used.
func command(ctx context.Context, t *testing.T, environ []string, name string, args ...string) *exec.Cmd {
	cmd := exec.CommandContext(ctx, name, args...)
	cmd.Env, cmd.Stderr = slices.Concat(environ, noTelemetry, []string{"PATH=" + os.Getenv("PATH")}), t.Output()
	return cmd
}

// output runs a program to its end.
func output(t *testing.T, environ []string, name string, args ...string) []byte {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), lab.Limit)
	defer cancel()
	out, err := command(ctx, t, environ, name, args...).Output()
	if err != nil {
		t.Fatalf("%s %q: %v\n%s", name, args, err, out)
	}
	return out
}

// startClient starts a script of testdata, and returns its address.
func startClient(t *testing.T, interpreter, script, name, modelURL string) string {
	t.Helper()
	cmd := command(t.Context(), t, nil, interpreter, script, name, modelURL)
	_, err := cmd.StdinPipe() // it ends the client if the test binary dies
	check(t, err)
	out, err := cmd.StdoutPipe()
	check(t, err)
	check(t, cmd.Start())
	t.Cleanup(func() { cmd.Wait() })
	printed := make(chan string, 1)
	go func() {
		line, _ := bufio.NewReader(out).ReadString('\n')
		printed <- strings.TrimSpace(line)
	}()
	lab.Until(t, name+" prints its address", func() bool { return len(printed) > 0 })
	address := <-printed
	if address == "" {
		t.Fatalf("%s has exited", name)
	}
	return address
}

func check(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}
