package main

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/leasehold/leasehold/pkg/tools"
	"github.com/leasehold/leasehold/pkg/tools/functool"
	"github.com/leasehold/leasehold/pkg/workflow"
	"github.com/leasehold/leasehold/pkg/workflow/agent"
	"github.com/leasehold/leasehold/pkg/workflow/workflowtest"
)

func TestWorkflowsDoWhatTheGuidesSay(t *testing.T) {
	t.Parallel()
	const order = `{"id": "a", "cents": 5}`
	const orders = `[{"id": "a", "cents": 5}, {"id": "b", "cents": 7}]`
	payLate := func(env *workflowtest.Env) { workflowtest.Send(env, 48*time.Hour, workflow.Signal[int]("paid"), 5) }
	keepUnsent := func(env *workflowtest.Env) { env.Backlog("charge", 2*time.Hour) }
	stopRepeats := func(env *workflowtest.Env) { env.OnceWithin("transfer", "/invoice", time.Hour) }
	reject := func(env *workflowtest.Env) {
		workflowtest.Stub(env, "ship", func(Order) (string, error) { return "", functool.Reject("no") })
	}
	deposit := func(env *workflowtest.Env) {
		for i, cents := range []int{2, 3, 0} {
			workflowtest.Send(env, time.Duration(i)*time.Hour, workflow.Signal[int]("deposit"), cents)
		}
	}
	payTwice := func(ctx context.Context, run *workflow.Run, invoice string) (string, error) {
		if _, err := transfer.Call(ctx, run, "earlier", Transfer{invoice}); err != nil {
			return "", err
		}
		return payInvoice(ctx, run, invoice)
	}
	for _, c := range []struct {
		workflow workflow.Workflow
		input    string
		prepare  func(*workflowtest.Env)
		// want is the result, followed by the tools whose calls had an effect.
		want string
	}{
		{workflow.Define("account", account), `1`, deposit, `6`},
		{workflow.Define("batch", batch), "[" + order + "]", nil, `["parcel-1"] charge ship`},
		{workflow.Define("buy", buy), `"tea"`, nil, `"payment-1" charge`},
		{workflow.Define("collect", collect), order, keepUnsent, `"transfer-a" transfer`},
		{workflow.Define("count_failures", countFailures), "[" + order + "]", reject, `1 charge refund`},
		{workflow.Define("crawl", crawl), `["a", "bc"]`, nil, `[1,2]`},
		{workflow.Define("pay_twice", payTwice), `"7"`, stopRepeats, `"transfer-7" transfer`},
		{workflow.Define("remind", remind), `"ann"`, payLate, `5 mail`},
		{workflow.Define("renew", renew), order, nil, `"transfer-a" transfer`},
		{workflow.Define("rent", rent), order, nil, `"returned" charge refund`},
		{workflow.Define("report", report), `"eu"`, nil, `2000`},
		{workflow.Define("review", review), `"a"`, nil, `false`},
		{workflow.Define("ship_all", shipAll), orders, nil, `["parcel-1","parcel-1"] ship ship`},
		{workflow.Define("ship_if_cheap", shipIfCheap), order, nil, `"parcel-1" ship`},
		{workflow.Define("ship_if_cheap", shipIfCheap), `{"id": "a", "cents": 1000}`, nil, `"declined"`},
		{workflow.Define("ship_or_refund", shipOrRefund), order, reject, `"refunded" charge refund`},
		{workflow.Define("ship_when_paid", shipWhenPaid), `"a"`, payLate, `"parcel-1" ship`},
		{workflow.Define("welcome", welcome), `"ann"`, nil, `"ann" mail`},
	} {
		t.Run(c.workflow.Name(), func(t *testing.T) {
			t.Parallel()
			env := setup(t, checkout, packer)
			workflowtest.Stub(env, "mail", func(in map[string]string) (string, error) { return in["to"], nil })
			workflowtest.Stub(env, "transfer", func(in Transfer) (string, error) { return "transfer-" + in.Invoice, nil })
			if c.prepare != nil {
				c.prepare(env)
			}
			result, err := env.RunJSON(c.workflow, []byte(c.input))
			got := []string{strings.ReplaceAll(string(result), " ", "")}
			for _, call := range env.Calls() {
				got = append(got, call.Tool)
			}
			if err != nil || strings.Join(got, " ") != c.want {
				t.Errorf("got %s, %v; want %s", got, err, c.want)
			}
		})
	}
}

func TestCancelledRentalIsRefunded(t *testing.T) {
	t.Parallel()
	env := setup(t)
	env.Cancel(time.Hour)
	_, err := workflowtest.Run(env, workflow.Define("rent", rent), Order{"a", 5})
	if calls := env.Calls(); err == nil || len(calls) != 2 || calls[1].Tool != "refund" {
		t.Fatal(calls, err)
	}
}

// echoModel answers with the last message.
type echoModel struct{}

func (echoModel) Complete(_ context.Context, req agent.Request) (agent.Response, error) {
	last := req.Messages[len(req.Messages)-1]
	return agent.Response{Message: agent.Message{Role: agent.RoleAssistant, Content: last.Content}}, nil
}

func TestAgentRunsAsAChild(t *testing.T) {
	t.Parallel()
	env := setup(t, agent.New(agent.Config{Models: map[string]agent.Model{"main": echoModel{}}}))
	out, err := workflowtest.Run(env, workflow.Define("triage", triage), "lost parcel")
	if err != nil || string(out.Answer) != `"lost parcel"` {
		t.Errorf("got %s, %v", out.Answer, err)
	}
}

func TestToolsDoWhatTheGuidesSay(t *testing.T) {
	t.Parallel()
	for _, c := range []struct {
		tool          tools.Factory
		request, want string
	}{
		{ship.Factory(), `{"id": "a"}`, `succeeded "parcel-a"`},
		{ship.Factory(), `{"id": "nowhere"}`, `rejected {"error":"no such address"}`},
		{charge.Factory(), `{"cents": 5}`, `succeeded "payment-5"`},
		{refund.Factory(), `"payment-5"`, `succeeded "refund-payment-5"`},
		{transfer.Factory(), `{"invoice": "7"}`, `succeeded "transfer-7"`},
	} {
		adapter, _, err := c.tool.New(c.tool.Tool, nil, tools.Deps{})
		if err != nil {
			t.Fatal(err)
		}
		request := tools.Request{OperationID: "call-1", Body: []byte(c.request)}
		outcome := adapter.Call(t.Context(), request)
		if querier, ok := adapter.(tools.Querier); ok {
			outcome = querier.Query(t.Context(), request)
		}
		if got := fmt.Sprintf("%s %s", outcome.Kind, outcome.Result); got != c.want {
			t.Errorf("%s of %s: got %s, want %s", c.tool.Tool, c.request, got, c.want)
		}
	}
}

func TestPaidShareIsRefundedIfAnotherIsDeclined(t *testing.T) {
	t.Parallel()
	env := workflowtest.New(t, share)
	env.UseTools(charge.Factory(), refund.Factory())
	workflowtest.Stub(env, "charge", func(order Order) (string, error) {
		if order.ID == "bob" {
			return "", functool.Reject("declined")
		}
		return "payment-1", nil
	})
	env.Slots("charge", 1)
	_, err := workflowtest.Run(env, workflow.Define("split_bill", splitBill), []Order{{ID: "ann"}, {ID: "bob"}})
	if calls := env.Calls(); err == nil || len(calls) != 2 || calls[1].Tool != "refund" {
		t.Errorf("%v after %s", err, calls)
	}
}

func TestParentEndsIfItsChildFailsWithoutAnOffer(t *testing.T) {
	t.Parallel()
	broken := workflow.Define("packer", func(context.Context, *workflow.Run, Order) (string, error) {
		return "", workflow.Fail(errors.New("no boxes"))
	})
	_, err := setup(t, broken).RunJSON(workflow.Define("ship_if_cheap", shipIfCheap), []byte(`{"id": "a"}`))
	if err == nil || !strings.Contains(err.Error(), "no boxes") {
		t.Errorf("got %v, want the child's failure", err)
	}
}
