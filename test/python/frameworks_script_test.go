//go:build suite && frameworks

package python_test

import (
	"crypto/rand"
	"fmt"
	"slices"
	"strings"

	"github.com/leasehold/leasehold/internal/testutil/modeltest"
)

const billingAnswer = "All bills are settled."

// billingScript is the model of frameworks/billing.py, without faults.
func billingScript(r modeltest.Request) modeltest.Reply {
	turns := billingTurns(r)
	if r.Turn() > len(turns) {
		return modeltest.Reply{Text: billingAnswer}
	}
	return turns[r.Turn()-1]
}

func billingTurns(r modeltest.Request) []modeltest.Reply {
	switch prompt := r.Prompt(); {
	case prompt == "whole" || prompt == "streamed":
		return []modeltest.Reply{pays("rent", "water"), pays("power"), wires(prompt, "yacht"), wires(prompt, "roof"), pays("phone")}
	case prompt == "structured":
		return []modeltest.Reply{pays("rent"), summarizes(r)}
	case prompt == "subagents":
		return []modeltest.Reply{delegates("rent", "water bill", "nothing"), delegates("nothing")}
	case prompt == "nothing":
		return nil
	case prompt == "configured":
		return []modeltest.Reply{modeltest.Calls(modeltest.Call("giro_transfer", `{"task":"configured","name":"rent"}`))}
	case strings.Contains(prompt, "handoff"):
		return handoffTurns(r)
	default: // a sub-agent
		return []modeltest.Reply{pays(prompt)}
	}
}

func handoffTurns(r modeltest.Request) []modeltest.Reply {
	switch {
	case strings.Contains(r.Last(), "receipt"):
		return nil
	case offers(r, "bank_pay"): // frameworks differ in how much history the second agent gets
		return []modeltest.Reply{pays("rent"), pays("rent")}
	}
	name := r.Tools[0].Function.Name
	arguments := map[string]string{
		"transfer_to_clerk": `{}`, "transfer_to_agent": `{"agent_name":"clerk"}`, "handoff_to_agent": `{"agent_name":"clerk","message":"Pay."}`,
	}
	return []modeltest.Reply{modeltest.Calls(modeltest.Call(name, arguments[name]))}
}

func pays(bills ...string) (reply modeltest.Reply) {
	for _, bill := range bills {
		reply.Calls = append(reply.Calls, modeltest.Call("bank_pay", fmt.Sprintf(`{"bill":{"name":%q,"due":"2030-01-31"}}`, bill)))
	}
	return reply
}

func delegates(bills ...string) (reply modeltest.Reply) {
	for _, bill := range bills {
		reply.Calls = append(reply.Calls, modeltest.Call("delegate", fmt.Sprintf(`{"bill":%q}`, bill)))
	}
	return reply
}

// withCallID gives new ids to a reply with one call.
func withCallID(reply modeltest.Reply) modeltest.Reply {
	reply.ID = rand.Text()
	reply.Calls[0].ID = reply.ID
	return reply
}

func wires(task, bill string) modeltest.Reply {
	return modeltest.Calls(modeltest.Call("wire", fmt.Sprintf(`{"task":%q,"name":%q}`, task, bill)))
}

// summarizes uses the framework's function for structured output, if it offers one.
func summarizes(r modeltest.Request) modeltest.Reply {
	const summary = `{"paid":1}`
	for _, name := range []string{"final_result", "set_model_response", "Summary"} {
		if offers(r, name) {
			return modeltest.Calls(modeltest.Call(name, summary))
		}
	}
	return modeltest.Reply{Text: summary}
}

func offers(r modeltest.Request, name string) bool {
	return slices.ContainsFunc(r.Tools, func(tool modeltest.Tool) bool { return tool.Function.Name == name })
}
