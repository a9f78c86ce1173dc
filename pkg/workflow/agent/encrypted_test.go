//go:build ci

package agent_test

import (
	"encoding/json"
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/leasehold/leasehold/pkg/workflow/agent"
)

func TestReplyKeepsNoValueOfARefusedCall(t *testing.T) {
	t.Parallel()
	const text = "Paying with 4242 1111 2222."
	for name, refused := range map[string]outcome{
		"schema":         calls(call("pay_refund", `{"number":"4242 1111 2222","amount":"1"}`)),
		"wrong field":    calls(call("pay_refund", `{"card":{"pan":"4242 1111 2222"}}`)),
		"escaped":        calls(call("pay_refund", `{"number":"\u0034242\u00201111\u00202222"}`)),
		"malformed":      calls(call("pay_refund", `{number: '4242 1111 2222'}`)),
		"open quote":     calls(call("pay_refund", `{"number":"4242 1111 2222,"amount":1}`)),
		"cut off":        calls(call("pay_refund", `{"amount":1,"number":"4242 1`)).ending("length"),
		"unknown tool":   calls(call("pay", `{"number":"4242 1111 2222"}`)),
		"in the name":    calls(call(`pay_refund({"number":"4242 1111 2222"})`, "")),
		"encoded twice":  calls(call("pay_refund", `"{\"number\": \"4242 1111 2222\"}"`)),
		"encoded member": calls(call("pay", `{"arguments":"{\"number\": \"4242 1111 2222\"}"}`)),
		"not offered":    calls(call("pay_refund", `{"number":"4242 1111 2222","amount":1}`)),
		"filtered":       calls(call("pay_refund", `{"number":"4242 1111 2222","amount":1}`)).ending("content_filter"),
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			refused.resp.Message.Content = text
			refused.resp.Message.Extra = agent.Fields{"reasoning": json.RawMessage(`[{"type":"plain","text":"` + text + `"}]`)}
			s := setup(t, refused, says("done"))
			s.tools["pay.refund"] = agent.Tool{Encrypts: true, InputSchema: json.RawMessage(`{"properties":{"amount":{"type":"number"}},"required":["amount"]}`)}
			var in agent.Input
			if name == "not offered" {
				in.Tools = []string{}
			}
			_, err := s.try(in)
			// The history and the error are built from the stored reply.
			sent, _ := json.Marshal(s.requests[len(s.requests)-1].Messages)
			stored := fmt.Sprintf("%s %v", sent, err)
			if strings.Contains(stored, "4242") || strings.Contains(stored, "2222") || !strings.Contains(stored, "[redacted]") || len(s.Calls()) > 0 {
				t.Errorf("%d calls, stored: %s", len(s.Calls()), stored)
			}
			if err == nil && !strings.Contains(stored, `"plain"`) {
				t.Errorf("the reasoning lost its structure: %s", stored)
			}
		})
	}
}

func TestRefusedCallOfAToolWithoutEncryptionKeepsTheText(t *testing.T) {
	t.Parallel()
	refused := calls(call("lookup", `{"order":"A-4711"`))
	refused.resp.Message.Content = "Looking up A-4711."
	s := setup(t, refused, says("done"))
	s.tools["pay.refund"], s.tools["lookup"] = agent.Tool{Encrypts: true}, agent.Tool{}
	s.run(agent.Input{Tools: []string{"pay.refund", "lookup"}})
	if got := s.messages(agent.RoleAssistant)[0].Content; got != "Looking up A-4711." {
		t.Errorf("text %q", got)
	}
}

func TestWorkerWithoutAToolsPolicyStoresNoneOfItsArguments(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		tool   string
		deploy func(map[string]agent.Tool)
	}{
		"tool removed":     {"pay.refund", func(tools map[string]agent.Tool) { delete(tools, "pay.refund") }},
		"rule removed":     {"pay.refund", func(tools map[string]agent.Tool) { tools["pay.refund"] = agent.Tool{} }},
		"server removed":   {"fs.write", func(tools map[string]agent.Tool) { clear(tools) }},
		"override removed": {"fs.write", func(tools map[string]agent.Tool) { delete(tools, "fs.write") }},
	} {
		// The deploy comes in the first run, or after the conversation has continued in another.
		for _, quiet := range []int{1, 60} {
			t.Run(fmt.Sprint(name, " ", quiet), func(t *testing.T) {
				t.Parallel()
				s := setup(t).withServer()
				s.tools[c.tool], s.SkipReplay = agent.Tool{Encrypts: true}, true
				s.respond = func(agent.Request) outcome {
					if len(s.requests) == quiet {
						c.deploy(s.tools)
					} else if len(s.requests) == quiet+1 {
						pay := calls(call(c.tool, `{"card":"4242-1111"}`))
						pay.resp.Message.Content = "Using 4242-1111."
						return pay
					}
					return says("noted")
				}
				s.say(slices.Repeat([]agent.UserMessage{{Text: "more"}}, quiet+1)...)
				s.run(agent.Input{Conversation: true, Tools: []string{"fs.*", "pay.refund"}})
				s.expectResults("not available")
				if stored := fmt.Sprint(s.requests[quiet+1].Messages); strings.Contains(stored, "4242") {
					t.Errorf("stored: %s", stored)
				}
			})
		}
	}
}
