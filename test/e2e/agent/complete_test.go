//go:build release

package agent_test

import (
	"encoding/json"
	"net/http"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/leasehold/leasehold/internal/testutil/modeltest"
	"github.com/leasehold/leasehold/pkg/protocol"
	"github.com/leasehold/leasehold/pkg/store"
	"github.com/leasehold/leasehold/test/lab"
)

func TestWorkflowsOwnLoopSurvivesAKillAndStoresNoPlainValue(t *testing.T) {
	t.Parallel()
	var recovered atomic.Bool
	s := setup(t, encryptedCard(t), func(r modeltest.Request) modeltest.Reply {
		switch {
		case r.Turn() == 1:
			return modeltest.Reply{Text: "Using " + card, Calls: []modeltest.ToolCall{modeltest.Call("pay_refund", `{"card":"`+card+`"}`)}}
		case !recovered.Load():
			return modeltest.Reply{Status: http.StatusServiceUnavailable, Body: "overloaded"}
		}
		return modeltest.Reply{Text: "Sent " + r.Messages[1].Calls[0].Function.Arguments}
	})
	start := func() *lab.Process { return s.Start("ownloop", lab.WithFile(s.config)) }
	worker := start()
	run := s.Submit(store.NewTask{TaskID: "refund", Workflow: "ownloop", Input: json.RawMessage(`"Refund order 4711"`)})
	s.Until("the second model call", func() bool { return len(s.model.Requests()) > 1 })
	worker.Kill()
	recovered.Store(true)
	start()
	s.UntilRun(run, protocol.RunSucceeded)

	expectContains(t, s.Text(`SELECT result::text FROM leasehold.agent_runs`), "Sent", "[encrypted ")
	if stored := s.Text(`SELECT string_agg(j::text, '') FROM leasehold.run_journal j`); strings.Contains(stored, card) {
		t.Errorf("the journal has the card number:\n%s", stored)
	}
	arrivals := s.tool.All()
	if len(arrivals) != 1 || s.model.Requests()[1].Turn() != 2 || s.model.Requests()[2].Turn() != 2 {
		t.Fatalf("%d arrivals after %d model calls", len(arrivals), len(s.model.Requests()))
	}
	expectContains(t, string(arrivals[0].Body), card)
}
