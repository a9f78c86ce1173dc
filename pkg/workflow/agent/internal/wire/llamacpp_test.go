package wire_test

import (
	"fmt"
	"strings"
	"testing"

	"github.com/leasehold/leasehold/internal/testutil/modeltest"
	"github.com/leasehold/leasehold/pkg/workflow/workflowtest"
)

// llamaResponse is a Responses stream as llama.cpp sends it: without output_index, and always completed.
func llamaResponse(tokens int, items ...string) modeltest.Reply {
	var data []string
	for _, item := range items {
		data = append(data, `{"type":"response.output_item.done","item":`+item+`}`)
	}
	return events(append(data, fmt.Sprintf(
		`{"type":"response.completed","response":{"status":"completed","output":[%s],"usage":{"input_tokens":73,"output_tokens":%d}}}`,
		strings.Join(items, ","), tokens))...)
}

func TestCompletedResponseAtTheOutputLimitIsCutOff(t *testing.T) {
	t.Parallel()
	const (
		limit = `{"max_output_tokens":16}`
		text  = `{"type":"message","status":"completed","role":"assistant","content":[{"type":"output_text","text":"It is"}]}`
		whole = `{"type":"function_call","status":"completed","call_id":"a","name":"refund","arguments":"{\"Charge\":\"good\"}"}`
		begun = `{"type":"function_call","status":"completed","call_id":"b","name":"refund","arguments":""}`
	)
	for name, tt := range map[string]struct {
		params string
		reply  modeltest.Reply
		answer string
		calls  int
	}{
		"answer at the limit":      {limit, llamaResponse(16, text), "Done", 0},
		"call at the limit":        {limit, llamaResponse(16, text, whole, begun), "Done", 1},
		"below the limit":          {limit, llamaResponse(15, text), "It is", 0},
		"server ignores the limit": {limit, llamaResponse(17, text), "It is", 0},
		"no limit and no count":    {`{}`, llamaResponse(0, text), "It is", 0},
	} {
		env := workflowtest.New(t)
		if _, answer := runAgent(t, env, responses, tt.params, tt.reply, modeltest.Reply{Text: "Done"}); answer != tt.answer || len(env.Calls()) != tt.calls {
			t.Errorf("%s: %q after %d calls", name, answer, len(env.Calls()))
		}
	}
}
