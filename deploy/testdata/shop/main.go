// Command shop is the leasehold command with a workflow and a tool of its own, for `make test-k8s`.
package main

import (
	"context"
	"encoding/json"
	"os"
	"time"

	"github.com/leasehold/leasehold/pkg/command"
	"github.com/leasehold/leasehold/pkg/runner"
	"github.com/leasehold/leasehold/pkg/tools/functool"
	"github.com/leasehold/leasehold/pkg/workflow"
)

func main() {
	p := runner.Builtins()
	p.Tools = append(p.Tools, functool.New("greet", functool.Options{Timeout: 5 * time.Second}, func(_ context.Context, name string) (string, error) {
		folder, err := os.MkdirTemp("", "greeting") // a pod needs a writable /tmp
		if err != nil {
			return "", err
		}
		return "hello, " + name, os.Remove(folder)
	}))
	p.Workflows = append(p.Workflows, workflow.Define("welcome", func(ctx context.Context, run *workflow.Run, _ struct{}) (json.RawMessage, error) {
		return workflow.Tool[string, json.RawMessage]{Name: "greet"}.Call(ctx, run, "greet", "shop")
	}))
	os.Exit(command.Main(p))
}
