// Package billingtest has the scripted model of package billing, and the test that runs in each framework's module.
package billingtest

import (
	"bytes"
	"fmt"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"github.com/leasehold/leasehold/internal/testutil/modeltest"
)

// Answer is the model's last reply, unless it is asked for structured output.
const Answer = "All bills are settled."

// Turn identifies a reply.
type Turn struct {
	// Task is the task's id. Clerk is the bill of a sub-agent, or empty.
	Task, Clerk string
	Number      int
}

// TurnOf returns the turn that r asks for. It reads the ids of the calls, because LangChainGo splits a reply into several messages.
func TurnOf(r modeltest.Request) Turn {
	line, _, _ := strings.Cut(r.Prompt(), "\n")
	turn := Turn{Number: 1}
	turn.Task, turn.Clerk, _ = strings.Cut(line, " ")
	for _, m := range r.Messages {
		if parts := strings.Split(m.CallID, "_"); len(parts) > 3 {
			previous, _ := strconv.Atoi(parts[3]) // ID has written it
			turn.Number = previous + 1
		}
	}
	return turn
}

// ID begins the ids of the turn's calls.
func (t Turn) ID() string { return fmt.Sprintf("turn_%s_%s_%d_", t.Task, t.Clerk, t.Number) }

// summarySchema matches the schema of billing.Summary in a request. Genkit puts it into the prompt.
var summarySchema = regexp.MustCompile(`"paid\\?":\{`)

// Reply returns the reply to r in a conversation whose turns make the given calls. The answer follows them.
func Reply(r modeltest.Request, turns ...[]modeltest.ToolCall) modeltest.Reply {
	turn := TurnOf(r)
	if turn.Number > len(turns) {
		if summarySchema.Match(r.Body) {
			return modeltest.Reply{Text: `{"paid":1}`}
		}
		return modeltest.Reply{Text: Answer}
	}
	reply := modeltest.Reply{ID: turn.ID(), Calls: slices.Clone(turns[turn.Number-1])}
	for i := range reply.Calls {
		c := &reply.Calls[i]
		c.ID = fmt.Sprint(turn.ID(), i)
		if bytes.Contains(r.Body, []byte(`"required":["__arg1"]`)) { // each function of LangChainGo takes one string
			c.Function.Arguments = fmt.Sprintf(`{"__arg1":%q}`, c.Function.Arguments)
		}
	}
	return reply
}

// Calls returns one call of a function for each bill.
func Calls(function, task string, bills ...string) (calls []modeltest.ToolCall) {
	for _, bill := range bills {
		calls = append(calls, modeltest.Call(function, fmt.Sprintf(`{"task":%q,"name":%q,"cents":100,"due":"2030-01-31T00:00:00Z"}`, task, bill)))
	}
	return calls
}
