//go:build ci

package interrupt_test

import (
	"reflect"
	"slices"
	"strings"

	"github.com/leasehold/leasehold/pkg/workflow/agent"
)

// judge compares the service's effects with what the model was told in its last request.
func (s *site) judge(c *chat, told map[string]int) {
	s.t.Helper()
	c.mu.Lock()
	defer c.mu.Unlock()
	last := c.requests[len(c.requests)-1].Messages
	expect := func(ok bool, rule string) {
		s.t.Helper()
		if !ok {
			s.t.Errorf("%s: want that %s\neffects: %v\nlast request: %+v", c.task, rule, c.effects, last)
		}
	}
	expect(strings.HasSuffix(last[len(last)-1].Content, "Stop"), "the model reads the interrupt")
	for _, earlier := range c.requests {
		n := len(earlier.Messages)
		expect(len(last) == 2 || reflect.DeepEqual(earlier.Messages, last[:n]), "each request is a prefix of the next")
	}
	expect(s.Text(`SELECT count(*)::text FROM leasehold.tool_operations WHERE request_body ->> 'task' = $1 AND first_send_at > $2::text::timestamptz`,
		string(c.task), c.stoppedAt) == "0", "nothing is sent after an interrupt")

	results := map[string]agent.Message{}
	for _, m := range last {
		results[m.CallID] = m
	}
	effects := map[string]int{}
	for _, e := range c.effects {
		effects[e.ID]++
		callID, _, ofClerk := strings.Cut(e.ID, "-")
		result := results[callID].Content
		expect(effects[e.ID] == 1, "an effect happens once")
		expect(e.Amount <= 50 || slices.Contains(c.approved, e.ID), "a large amount is approved")
		expect(strings.Contains(result, "receipt") || ofClerk && (result == "Finished" || strings.Contains(result, e.ID)), "an effect is reported")
	}
	unsent := false
	for _, call := range c.calls {
		result := results[call.ID]
		expect(result.IsError || result.Role == "" || effects[call.ID]+effects[call.ID+"-pay"] == 1, "a reported success has an effect")
		expect(c.parallel || !unsent || effects[call.ID] == 0, "no call overtakes a write")
		unsent = unsent || result.IsError && call.Name != "get" && call.Name != agent.AskUser
		for _, kind := range []string{"withdrawn", "receipt", "had no effect", "did not finish"} {
			if strings.Contains(result.Content, kind) {
				told[kind]++
			}
		}
	}
}
