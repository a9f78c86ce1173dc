//go:build suite && frameworks

package frameworks_test

import (
	"fmt"
	"slices"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/leasehold/leasehold/internal/testutil/modeltest"
	"github.com/leasehold/leasehold/pkg/protocol"
	"github.com/leasehold/leasehold/pkg/workflow/agent"
	"github.com/leasehold/leasehold/test/frameworks/internal/billing"
	"github.com/leasehold/leasehold/test/frameworks/internal/billingtest"
)

// spoiled returns a payment whose arguments have one text in place of another.
func (r request) spoiled(old, text string) modeltest.ToolCall {
	call := r.pays("spoiled")[0]
	call.Function.Arguments = strings.Replace(call.Function.Arguments, old, text, 1)
	return call
}

// The model writes a malformed call beside a sound one. A model that slips does so once, and a stubborn one until an operator answers.
func TestFrameworkNeverGetsAMalformedCall(t *testing.T) {
	eachFramework(t, func(s *site) {
		var answered atomic.Bool
		var slipping, stubborn []string
		for name, spoil := range map[string]func(request) modeltest.ToolCall{
			"unknown":  func(r request) modeltest.ToolCall { return billingtest.Calls("bank_rob", r.Task, "spoiled")[0] },
			"syntax":   func(r request) modeltest.ToolCall { return r.spoiled("}", ",") },
			"type":     func(r request) modeltest.ToolCall { return r.spoiled(":100", `:"100"`) },
			"fraction": func(r request) modeltest.ToolCall { return r.spoiled(":100", ":1.0") },
			"huge":     func(r request) modeltest.ToolCall { return r.spoiled(":100", ":1000000000000000000000000") },
			"overflow": func(r request) modeltest.ToolCall { return r.spoiled(":100", ":18446744073709551615") },
			"leap":     func(r request) modeltest.ToolCall { return r.spoiled("00:00:00Z", "23:59:60Z") },
			"extra":    func(r request) modeltest.ToolCall { return r.spoiled("}", `,"dry_run":true}`) },
			"date":     func(r request) modeltest.ToolCall { return r.spoiled("T00:00:00Z", "") },
			"null":     func(request) modeltest.ToolCall { return modeltest.Call("bank_pay", "null") },
		} {
			script := func(r request) modeltest.Reply {
				reply := r.reply(r.pays("rent"), r.pays("water", "gas"), r.pays("power"))
				if r.Number == 2 && (r.attempt == 1 || strings.HasPrefix(r.Task, "stubborn") && !answered.Load()) {
					reply.Calls[1].Function = spoil(r).Function
				}
				return reply
			}
			slipping = append(slipping, s.submit("slipping-"+name, billing.Undone, script)...)
			stubborn = append(stubborn, s.submit("stubborn-"+name, billing.Undone, script)...)
		}
		s.startAll()
		s.expect(slipping, billingtest.Answer, "rent", "water", "gas", "power")
		for _, task := range stubborn {
			s.await(task+" waits for an operator", func() bool {
				return s.Number(`SELECT count(*) FROM leasehold.run_waits WHERE run_id = $1 AND $2 = ANY (operations)`,
					s.ActiveRun(protocol.TaskID(task)).String(), string(agent.RetryModel)) > 0
			})
			if effects, asked := s.effects(task), s.model.latest(task).attempt; !slices.Equal(effects, []string{"rent"}) || asked != 3 {
				s.t.Errorf("%s waits with the effects %q, after %d malformed replies", task, effects, asked)
			}
		}
		answered.Store(true)
		for _, task := range stubborn {
			s.cli("run", "signal", task, string(agent.RetryModel))
		}
		s.expect(stubborn, billingtest.Answer, "rent", "water", "gas", "power")
	})
}

// LangChainGo's schema is one string, so all arguments within that string reach its tool, which tells the model.
func TestFrameworkUndoesNothingForArgumentsThatItCannotDecode(t *testing.T) {
	eachFramework(t, func(s *site) {
		if s.module != "langchain" {
			return
		}
		var tasks []string
		for i, change := range [][2]string{{"}", ","}, {":100", `:"100"`}, {":100", ":1.0"}, {":100", ":18446744073709551615"}, {"T00:00:00Z", ""}} {
			tasks = append(tasks, s.submit(fmt.Sprint("undecodable", i), billing.Undone, func(r request) modeltest.Reply {
				return r.reply(r.pays("rent"), calls{r.spoiled(change[0], change[1])}, r.pays("power"))
			})...)
		}
		s.startAll()
		s.expect(tasks, billingtest.Answer, "rent", "power")
		for _, task := range tasks {
			s.expectTexts(task, map[string]int{"Error: ": 1})
		}
	})
}
