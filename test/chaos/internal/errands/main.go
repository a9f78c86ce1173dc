// Command errands is a worker with additional workflows, which compute and branch between their
// calls.
package main

import (
	"context"
	"encoding/json"
	"os"
	"time"

	"github.com/leasehold/leasehold/pkg/protocol"
	"github.com/leasehold/leasehold/pkg/runner"
	"github.com/leasehold/leasehold/pkg/workflow"
)

func main() {
	p := runner.Builtins()
	p.Workflows = append(p.Workflows, workflow.Define("errands", errands), workflow.Define("checkout", checkout), workflow.Define("family", family))
	os.Exit(runner.Worker(p))
}

// errands alternates local steps with tool calls. The local steps ignore their context, as
// CPU-bound code does.
func errands(ctx context.Context, r *workflow.Run, _ json.RawMessage) (any, error) {
	var in struct {
		Steps []struct {
			ID       protocol.StepID `json:"id"`
			Tool     string          `json:"tool"`
			Request  json.RawMessage `json:"request"`
			ThinksMS int64           `json:"thinks_ms"`
		} `json:"steps"`
	}
	if err := json.Unmarshal(r.RawInput(), &in); err != nil {
		return nil, err
	}
	for i, s := range in.Steps {
		_, err := workflow.Do(ctx, r, "think-"+s.ID, func(context.Context) (any, error) {
			<-time.After(time.Duration(s.ThinksMS) * time.Millisecond)
			return os.Getpid(), nil
		})
		if err != nil {
			return nil, err
		}
		if _, err := (workflow.Tool[any, json.RawMessage]{Name: s.Tool}).Call(ctx, r, s.ID, s.Request); err != nil {
			return nil, err
		}
		if err := r.Checkpoint(ctx, map[string]int{"done": i + 1}); err != nil {
			return nil, err
		}
	}
	return len(in.Steps), nil
}
