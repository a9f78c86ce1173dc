package control_test

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/leasehold/leasehold/internal/control"
	"github.com/leasehold/leasehold/internal/tool/rules"
	"github.com/leasehold/leasehold/pkg/protocol"
	"github.com/leasehold/leasehold/pkg/store"
	"github.com/leasehold/leasehold/pkg/tools"
)

func TestAmendmentNeedsEveryEncryptRuleThatItsRequestLacks(t *testing.T) {
	t.Parallel()
	s := newSite(t)
	card, pin := rules.Field{Part: "request", Field: "/card", Action: "encrypt"}, rules.Field{Part: "request", Field: "/pin", Action: "encrypt"}
	report := rules.Report{Role: "worker", Tools: map[string]rules.Tool{
		"same": {Protected: []rules.Field{card}}, "stricter": {Protected: []rules.Field{card, pin}},
	}}
	if _, err := rules.On(s.Worker.Pool()).NewProcess("new", report).Report(t.Context(), time.Minute); err != nil {
		t.Fatal(err)
	}
	for tool, want := range map[string]string{"same": "<nil>", "stricter": "data.request./pin: encrypt"} {
		id := s.Plan(tool, tools.Capabilities{Class: tools.ClassNone, MaxRequestMS: 1}, `{"card":{"$sealed":{"v":1,"box":"SECRET","for":"a","mac":"1.`+strings.Repeat("a", 32)+`"}}}`)[0]
		_, err := s.service.AmendOperation(t.Context(), store.Amendment{
			OperationID: id, Digest: s.Column(id, "request_digest"), Request: []byte(`{"card":{"$masked":"encrypt"},"pin":"1234"}`),
			Actor: store.Actor{Name: "ann", Reason: "a test"},
		})
		if !strings.Contains(fmt.Sprint(err), want) {
			t.Errorf("%s: %v, want %s", tool, err, want)
		}
	}
}

func TestConsoleWithoutADataRuleStoresNoCallAndNoResult(t *testing.T) {
	t.Parallel()
	s, ann, none := newSite(t), store.Actor{Name: "ann", Reason: "a test"}, tools.Capabilities{Class: tools.ClassNone, MaxRequestMS: 1}
	id := s.Doubt("pay", none, `{}`)
	report := rules.Report{Role: "worker", Tools: map[string]rules.Tool{"pay": {Protected: []rules.Field{
		{Part: "request", Field: "/card", Action: "encrypt"}, {Part: "result", Field: "/card", Action: "mask"},
	}}}}
	if _, err := rules.On(s.Worker.Pool()).NewProcess("new", report).Report(t.Context(), time.Minute); err != nil {
		t.Fatal(err)
	}
	old, card := control.New(s.Operator, control.Options{Tools: []control.Tool{{Name: "pay", Exposed: true, Capabilities: none}}}), []byte(`{"card":"4242"}`)
	_, called := old.StartCall(t.Context(), control.CallRequest{Tool: "pay", Arguments: card}, ann)
	_, decided := old.DecideOperation(t.Context(), store.Decision{
		OperationID: id, Revision: 2, Status: protocol.OperationSucceeded, RemoteID: "p1", Result: card, Actor: ann,
	})
	for rule, err := range map[string]error{"data.request./card": called, "data.result./card": decided} {
		if !strings.Contains(fmt.Sprint(err), rule) {
			t.Errorf("without %s: %v", rule, err)
		}
	}
}
