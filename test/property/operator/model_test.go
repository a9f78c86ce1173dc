//go:build suite

package operator_test

import (
	"fmt"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/leasehold/leasehold/internal/testutil/modeltest"
	"github.com/leasehold/leasehold/test/property/operator/internal/script"
)

var effectID = regexp.MustCompile(`effect[0-9]+`)

// startModel serves a model whose prompt is the name of a job. It makes the job's first call, then
// the others together, and then carelessly repeats those that once_within guards. After each
// restore, it lists the calls of a reply in another order.
func startModel(t *testing.T, jobs map[string]job, h *history) string {
	server := modeltest.Start(func(r modeltest.Request) modeltest.Reply {
		name := r.Prompt()
		reports := toolResults(r)
		for _, report := range reports {
			h.tell(name, model, report)
		}
		steps := jobs[name].Steps
		switch r.Turn() {
		case 1:
			steps = steps[:1]
		case 2:
			steps = steps[1:]
		case 3:
			steps = filter(steps, func(s script.Step) bool {
				return tools[s.Tool].once && slices.ContainsFunc(reports, func(r script.Report) bool { return r.Step == s.ID && r.Effect != "" })
			})
		default:
			steps = nil
		}
		restores := len(h.where(func(e event) bool { return e.is("restore") }))
		reply := modeltest.Reply{Text: "Done."}
		for i := range steps {
			s := steps[(i+restores)%len(steps)]
			call := modeltest.Call(s.Tool, toJSON(script.Request{Step: s.ID, Amount: script.Amount}))
			call.ID = fmt.Sprintf("call_%d_%d", r.Turn(), i)
			reply.Calls = append(reply.Calls, call)
		}
		return reply
	})
	t.Cleanup(server.Close)
	return server.BaseURL
}

// toolResults returns what a request says about the calls of the previous reply.
func toolResults(r modeltest.Request) (reports []script.Report) {
	var calls []modeltest.ToolCall
	for _, m := range r.Messages {
		if m.Role != "tool" {
			calls, reports = m.Calls, nil
			continue
		}
		step := fromJSON[script.Request](calls[0].Function.Arguments).Step
		calls = calls[1:]
		switch {
		case !strings.Contains(m.Content, "Error:"):
			reports = append(reports, script.Report{Step: step, Outcome: script.Succeeded, Effect: effectID.FindString(m.Content)})
		case r.Turn() <= 3: // the failure of a careless repeat says nothing about the first call
			reports = append(reports, script.Report{Step: step, Outcome: script.NoEffect})
		}
	}
	return reports
}
