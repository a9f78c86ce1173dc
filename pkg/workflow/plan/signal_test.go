package plan_test

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/leasehold/leasehold/pkg/workflow/plan"
	"github.com/leasehold/leasehold/pkg/workflow/workflowtest"
)

func TestSignalStepFeedsLaterCallsOrTimesOut(t *testing.T) {
	t.Parallel()
	const input = `{"steps": [{"id": "ask", "signal": "amount", "timeout": "1d"}, {"id": "notify", "tool": "t", "request": 1},
		{"id": "pay", "tool": "t", "request": {"$ref": "steps.ask#/cents"}}]}`
	if err := plan.Validate([]byte(input), "t"); err != nil {
		t.Fatal(err)
	}
	for after, want := range map[time.Duration]string{
		23 * time.Hour: `[{t 1} {t 5}] {"steps":{"ask":{"cents":5},"notify":1,"pay":5}}`,
		25 * time.Hour: `[{t 1}]  no signal "amount" within 24h`,
	} {
		env := workflowtest.New(t)
		workflowtest.Stub(env, "t", func(n int) (int, error) { return n, nil })
		workflowtest.Send(env, after, "amount", map[string]int{"cents": 5})
		result, err := env.RunJSON(plan.New(), []byte(input))
		if got := fmt.Sprintf("%s %s %v", env.Calls(), string(result), err); !strings.HasPrefix(got, want) {
			t.Errorf("got %s, want %s", got, want)
		}
	}
}

func TestInvalidSignalStepNamesTheField(t *testing.T) {
	t.Parallel()
	for fields, want := range map[string]string{
		`"signal": "a b"`:                            "steps[0].signal: ",
		`"signal": "a", "tool": "t"`:                 "steps[0].tool: cannot be combined",
		`"signal": "a", "timeout": "soon"`:           "steps[0].timeout: \"soon\" is not a duration",
		`"signal": "a", "timeout": "0s"`:             "steps[0].timeout: must be positive",
		`"signal": "a", "needs": ["b"]`:              "steps[0].needs: there is no step",
		`"tool": "t", "request": 1, "timeout": "1h"`: "steps[0].timeout: needs a signal",
	} {
		if err := plan.Validate([]byte(`{"steps": [{"id": "a", ` + fields + `}]}`)); err == nil || !strings.Contains(strings.Replace(err.Error(), "invalid argument: ", "", 1), want) {
			t.Errorf("%s: got %v, want %s", fields, err, want)
		}
	}
}
