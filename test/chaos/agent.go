package main

import (
	"context"
	"encoding/json"
	"fmt"
	"math/rand/v2"
	"net/http"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgxpool"

	"github.com/leasehold/leasehold/internal/testutil/modeltest"
	"github.com/leasehold/leasehold/pkg/workflow/agent"
	"github.com/leasehold/leasehold/test/chaos/remote"
)

// agentInput returns a task whose prompt is a plan.
func agentInput(plan json.RawMessage) json.RawMessage {
	in := agent.Input{Model: "main", Prompt: string(plan), MaxTurns: 1000, Tools: []string{onceTool}}
	for _, endpoint := range remote.Endpoints() {
		in.Tools = append(in.Tools, string(endpoint))
	}
	input, err := json.Marshal(in)
	if err != nil {
		panic(err)
	}
	return input
}

// followPlan is a model that calls the steps in its prompt, two in each turn. Like a real model, it
// never gives the same reply twice, and sometimes gives none. It asks for each invoice again in the next turn.
func followPlan(r modeltest.Request) modeltest.Reply {
	switch rand.IntN(20) {
	case 0:
		return modeltest.Reply{Status: http.StatusServiceUnavailable, Body: "overloaded"}
	case 1:
		panic(http.ErrAbortHandler)
	}
	var plan struct {
		Steps []struct {
			ID, Tool string
			Request  struct{ Invoice string }
		}
	}
	if err := json.Unmarshal([]byte(r.Prompt()), &plan); err != nil {
		return modeltest.Reply{Status: http.StatusBadRequest, Body: err.Error()}
	}
	reply := modeltest.Reply{Text: "done"}
	for i, step := range plan.Steps {
		if ago := r.Turn() - (i/2 + 1); step.Tool == onceTool && (ago == 0 || ago == 1) {
			reply.Calls = append(reply.Calls, modeltest.Call(step.Tool, fmt.Sprintf(`{"step":%q,"invoice":%q}`, step.ID, step.Request.Invoice)))
		} else if ago == 0 {
			reply.Calls = append(reply.Calls, modeltest.Call(step.Tool, fmt.Sprintf(`{"step":%q,"amount":%d}`, step.ID, rand.IntN(1_000_000))))
		}
	}
	return reply
}

// checkAgents checks that no agent failed, that none committed two replies for one turn, and that
// each one that succeeded called all its steps. It also counts those.
func checkAgents(ctx context.Context, db *pgxpool.Pool) (succeeded int, out []violation, err error) {
	rows, err := db.Query(ctx, `
		SELECT t.task_id, r.status, jsonb_array_length((r.input ->> 'prompt')::jsonb -> 'steps'),
		  (SELECT count(DISTINCT o.request_body) FROM leasehold.tool_operations o JOIN leasehold.agent_runs x USING (run_id) WHERE x.task_id = t.task_id),
		  (SELECT count(*) - count(DISTINCT split_part(j.step_id, '.', 1)) FROM leasehold.run_journal j JOIN leasehold.agent_runs x USING (run_id)
		   WHERE x.task_id = t.task_id AND j.step_id LIKE '%.reply' AND NOT j.payload -> 'do' ? 'failure')
		FROM leasehold.agent_tasks t JOIN leasehold.agent_runs r ON r.run_id = t.active_run_id WHERE t.workflow = 'agent'`)
	if err != nil {
		return 0, nil, err
	}
	agents, err := pgx.CollectRows(rows, pgx.RowToStructByPos[struct {
		Task, Status           string
		Steps, Calls, Repeated int
	}])
	for _, a := range agents {
		if a.Status == "succeeded" {
			succeeded++
		}
		if a.Status == "failed" || a.Repeated > 0 || a.Calls > a.Steps || a.Status == "succeeded" && a.Calls < a.Steps {
			out = append(out, violation{illegal, a.Task, fmt.Sprintf("%s with %d calls for %d steps, %d repeated replies", a.Status, a.Calls, a.Steps, a.Repeated)})
		}
	}
	return succeeded, out, err
}
