//go:build release

package mcpendpoint_test

import (
	"cmp"
	"encoding/json"
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/leasehold/leasehold/internal/testutil/modeltest"
)

// call is the parameters of tools/call.
type call struct {
	Name      string    `json:"name"`
	Arguments arguments `json:"arguments"`
}

type arguments struct {
	Charge      string `json:"charge,omitempty"`
	Amount      int    `json:"amount,omitempty"`
	RepeatAfter string `json:"repeat_after,omitempty"`
	Call        string `json:"call,omitempty"`
}

func encode[T any](value T) string {
	text, _ := json.Marshal(value) // strings and numbers
	return string(text)
}

// startModel starts a model whose prompt is a list of calls. It makes one in each turn, and then answers
// with the list of what it was shown.
func startModel(t *testing.T) *modeltest.Server {
	model := modeltest.Start(func(r modeltest.Request) modeltest.Reply {
		var calls []call
		if err := json.Unmarshal([]byte(r.Prompt()), &calls); err != nil {
			t.Errorf("prompt %s: %v", r.Prompt(), err)
		}
		if r.Turn() <= len(calls) {
			next := calls[r.Turn()-1]
			made := modeltest.Call(next.Name, encode(next.Arguments))
			made.ID = fmt.Sprint("call_", r.Turn())
			return modeltest.Calls(made)
		}
		shown := []string{}
		for _, m := range r.Messages {
			if m.Role == "tool" {
				shown = append(shown, m.Content)
			}
		}
		return modeltest.Reply{Text: encode(shown)}
	})
	t.Cleanup(model.Close)
	return model
}

// reply is what a model is shown for a call. Status is empty if that is the client's error message.
type reply struct {
	Status, Call, Receipt, Next string
	Replayed                    bool
	TimesDone                   int `json:"times_done"`
	Result                      struct{ State string }

	shown string
}

// parseReply accepts the text, its block, a list of one block or an error object, because frameworks pass on any of them.
func parseReply(shown string) reply {
	text := strings.TrimSuffix(strings.TrimPrefix(shown, "["), "]")
	var block struct{ Text, Error string }
	if json.Unmarshal([]byte(text), &block) == nil {
		text = cmp.Or(block.Text, block.Error, text)
	}
	r := reply{shown: shown}
	json.Unmarshal([]byte(text), &r)
	return r
}

// isTransient reports whether a caller would ask again at once. A busy machine can cause each of these.
func (r reply) isTransient() bool {
	return slices.Contains([]string{"pending", "unavailable", "rate_limited"}, r.Status)
}
