// Command fleet is a user's `leasehold` command. It is built against the previous release and the working tree.
package main

import (
	"context"
	"crypto/rand"
	"encoding/json"
	"os"
	"time"

	"github.com/leasehold/leasehold/pkg/command"
	"github.com/leasehold/leasehold/pkg/runner"
	"github.com/leasehold/leasehold/pkg/workflow"
)

type request struct {
	Task  string `json:"task"`
	Quote string `json:"quote"`
}

// order makes two calls. Between them it sleeps, or waits for a signal, as its input says. A worker that misreads the
// journal draws another quote, which no longer matches the first call.
func order(ctx context.Context, run *workflow.Run, pause string) (json.RawMessage, error) {
	quote, err := workflow.Do(ctx, run, "quote", func(context.Context) (string, error) { return rand.Text(), nil })
	if err != nil {
		return nil, err
	}
	send := workflow.Tool[request, json.RawMessage]{Name: "send"}
	if _, err := send.Call(ctx, run, "charge", request{string(run.TaskID()) + "/charge", quote}); err != nil {
		return nil, err
	}
	switch pause {
	case "sleep":
		err = run.Sleep(ctx, "pack", 2500*time.Millisecond)
	case "signal":
		_, err = workflow.Signal[string]("proceed").Receive(ctx, run, "proceed")
	}
	if err != nil {
		return nil, err
	}
	return send.Call(ctx, run, "ship", request{string(run.TaskID()) + "/ship", quote})
}

func main() {
	p := runner.Builtins()
	p.Workflows = append(p.Workflows, workflow.Define("order", order))
	os.Exit(command.Main(p))
}
