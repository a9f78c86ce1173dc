package apphost_test

import (
	"fmt"
	"strings"
	"testing"
)

// asksToPay is the first request of a conversation. The model's reply calls "pay" without arguments.
func asksToPay(ref int, name string) string {
	const model = `{"model":"main","api":"chat","functions":{"pay":"pay"},` +
		`"body":{"messages":[{"role":"user","content":"Hi"}],"tools":[{"function":{"name":"pay"}}]}}`
	return fmt.Sprintf(`> {"op":"model","ref":%d,"id":"%s.1","name":%[2]q,"model":%s}`, ref, name, model)
}

// If the journal had both replies before both calls, a replay could give each agent the other's result.
func TestReplyWaitsForAnotherAgentsEqualCall(t *testing.T) {
	s := setup(t)
	app := s.pausing().play(asksToPay(1, "ann")).play(`
		< {"op":"reply","ref":1}
		< {"op":"react"}`).play(asksToPay(2, "bob")).play(`
		> {"op":"result"}
		> {"op":"do","ref":3,"id":"check"}
		< {"op":"execute","ref":3}`)
	s.Until("the second reply has been fetched", func() bool { return len(s.model.Requests()) == 2 })
	app.play(`
		> {"op":"result","ref":3}
		< {"op":"reply","ref":3}
		< {"op":"react"}
		> {"op":"result"}
		> {"op":"call","ref":4,"name":"pay","value":{},"for_model":true}`)
	s.succeed("pay", `{}`)
	app.play(`
		< {"op":"reply","ref":4}
		< {"op":"react"}
		> {"op":"result"}
		< {"op":"reply","ref":2}`)
}

// The retry's reply is journaled at once, and might ask for an equal call.
func TestFailedRequestWaitsForAnotherAgentsCallOfItsTool(t *testing.T) {
	s := setup(t)
	app := s.pausing().play(asksToPay(1, "ann")).play(`
		< {"op":"reply","ref":1}
		< {"op":"react"}`).play(strings.Replace(asksToPay(2, "bob"), "Hi", "Outage", 1)).play(`
		> {"op":"result"}
		> {"op":"call","ref":3,"name":"pay","value":{},"for_model":true}`)
	s.succeed("pay", `{}`)
	app.play(`< {"op":"reply","ref":3}`)
}
