package main

import (
	"context"
	"fmt"
	"strconv"
	"strings"

	"github.com/leasehold/leasehold/pkg/workflow"
	"github.com/leasehold/leasehold/pkg/workflow/agent"
)

func agentExperiments() []experiment {
	return []experiment{{
		Name: "agent", Row: "an agent of 1,000 turns",
		Figures: []figure{
			{
				Name: "agent_1000_vs_100_stored", Unit: "MB", Baseline: "100 turns", Goal: ratioAtMost(12), Default: true,
				What: "uncompressed size of the rows of an agent run of 1,000 turns, each with 1 kB of text and a call with a 2 kB result that parks",
			},
			{
				Name: "agent_1000_vs_100_read", Unit: "MB", Baseline: "100 turns", Goal: ratioAtMost(12), Default: true,
				What: "bytes that the worker reads from PostgreSQL for that run",
			},
		},
		Run: func(ctx context.Context, b *bench, r *recorder) error {
			s := parkingScene{flow: agent.Name, input: func(turns int) string {
				return fmt.Sprintf(`{"model":"main","prompt":"%d","tools":[%q],"max_turns":%d}`, turns, echoTool, turns+1)
			}}
			return s.measure(ctx, b, func(long sample, short medians) {
				r.ratio("agent_1000_vs_100_stored", long.Extra["stored_mb"], short.extra("stored_mb"), "turns", long.Items)
				r.ratio("agent_1000_vs_100_read", long.Extra["mb"], short.extra("mb"), "seconds", long.Elapsed.Seconds())
			})
		},
	}}
}

func agentFlow() workflow.Workflow {
	return agent.New(agent.Config{Models: map[string]agent.Model{"main": countingModel{}}, Tools: map[string]agent.Tool{echoTool: {}}})
}

// countingModel calls the echo tool as often as the prompt says. Its context never fills.
type countingModel struct{}

func (countingModel) Complete(_ context.Context, req agent.Request) (agent.Response, error) {
	turns, err := strconv.Atoi(req.Messages[0].Content)
	reply := agent.Message{Content: strings.Repeat("word ", 200)}
	if len(req.Messages)/2 < turns {
		reply.Calls = []agent.ToolCall{{Name: echoTool, Arguments: string(body200)}}
	}
	return agent.Response{Message: reply}, err
}
