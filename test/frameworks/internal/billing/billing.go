// Package billing has the workflow and the tools that the agents of all frameworks share.
package billing

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"net"
	"os"
	"time"

	"github.com/leasehold/leasehold/pkg/command"
	"github.com/leasehold/leasehold/pkg/runner"
	"github.com/leasehold/leasehold/pkg/workflow"
	"github.com/leasehold/leasehold/pkg/workflow/framework"
)

// Timeout is that of each model client. A replay must get each recorded reply within it, also on a busy machine.
const Timeout = 8 * time.Second

// Bill is the request of each tool.
type Bill struct {
	Task  string    `json:"task" jsonschema:"required"`
	Name  string    `json:"name" jsonschema:"required"`
	Cents int       `json:"cents" jsonschema:"required"`
	Due   time.Time `json:"due" jsonschema:"required"`
}

// Order is the argument of the function that runs a sub-agent.
type Order struct {
	// Name is "rent" or "water", and selects the sub-agent.
	Name   string `json:"name" jsonschema:"required"`
	Prompt string `json:"prompt" jsonschema:"required"`
}

// Summary is the structured output.
type Summary struct {
	Paid int `json:"paid"`
}

// The schemas are for the SDKs that infer none.
const (
	BillSchema = `{"type":"object","required":["task","name","cents","due"],"additionalProperties":false,"properties":{` +
		`"task":{"type":"string"},"name":{"type":"string"},"cents":{"type":"integer"},"due":{"type":"string","format":"date-time"}}}`
	OrderSchema = `{"type":"object","required":["name","prompt"],"additionalProperties":false,` +
		`"properties":{"name":{"type":"string"},"prompt":{"type":"string"}}}`
	SummarySchema = `{"type":"object","required":["paid"],"additionalProperties":false,"properties":{"paid":{"type":"integer"}}}`
)

// Setup describes an agent.
type Setup struct {
	Instructions string
	// Wire needs approval.
	Pay, Wire workflow.Tool[Bill, json.RawMessage]
	// Delegate runs a sub-agent. It is offered as the local function "delegate".
	Delegate func(context.Context, Order) (string, error)
	// Structured asks for a [Summary] as the answer.
	Stream, Structured bool
}

// Agent answers a prompt. Many runs use one at the same time.
type Agent func(ctx context.Context, prompt string) (string, error)

// Framework builds an agent.
type Framework func(context.Context, *framework.Conversation, Setup) (Agent, error)

// Job is the workflow's input.
type Job struct {
	Stream bool
	// Variant is empty, or one of the constants below.
	Variant string
}

// The variants of a [Job].
const (
	Undone     = "undone"     // each payment has an undo
	Structured = "structured" // the answer is a Summary
	Deadline   = "deadline"   // the whole agent has the Timeout too
)

// Workflow builds the agents, and returns the workflow "bills". Its prompt begins with the task's id, which selects the model's script.
func Workflow(ctx context.Context, build Framework) (wf workflow.Definition[Job, string], err error) {
	agents := map[Job]Agent{}
	for _, stream := range []bool{false, true} {
		for _, variant := range []string{"", Undone, Structured, Deadline} {
			job := Job{stream, variant}
			if agents[job], err = newAgent(ctx, build, job); err != nil {
				return wf, err
			}
		}
	}
	return workflow.Define("bills", func(ctx context.Context, run *workflow.Run, job Job) (string, error) {
		return framework.Run(ctx, run, "bills", func(ctx context.Context) (string, error) {
			if job.Variant == Deadline {
				var cancel context.CancelFunc
				ctx, cancel = context.WithTimeout(ctx, Timeout)
				defer cancel()
			}
			return agents[job](ctx, fmt.Sprintf("%s\nThe time is %d.", run.TaskID(), time.Now().UnixNano()))
		})
	}), nil
}

func newAgent(ctx context.Context, build Framework, job Job) (_ Agent, err error) {
	// Sub-agents may run at the same time, so each has its own conversation.
	clerks := map[string]Agent{"rent": nil, "water": nil}
	s := Setup{Instructions: cmp.Or(os.Getenv("INSTRUCTIONS"), "Pay the bills."), Stream: job.Stream, Structured: job.Variant == Structured}
	s.Pay.Name = "bank.pay"
	s.Wire.Name, s.Wire.Hold = "wire", workflow.HoldApproval
	s.Delegate = framework.Recover(func(ctx context.Context, o Order) (string, error) { return clerks[o.Name](ctx, o.Prompt) })
	if job.Variant == Undone {
		s.Pay.Compensate = &workflow.Compensation{Tool: "refund", Request: json.RawMessage(`{"refund": {"$ref": "result#/bill"}}`)}
	}
	local := []string{"delegate", "clerk"}
	for name := range clerks {
		if clerks[name], err = build(ctx, &framework.Conversation{Model: "main", Name: name, Local: local}, s); err != nil {
			return nil, err
		}
	}
	return build(ctx, &framework.Conversation{Model: "main", Local: local}, s)
}

// StayOffline makes the process panic if it queries DNS, as a framework would that bypasses the client which it was given.
func StayOffline() {
	net.DefaultResolver = &net.Resolver{PreferGo: true, Dial: func(context.Context, string, string) (net.Conn, error) {
		panic("a framework has looked up a host")
	}}
}

// Main runs the leasehold command with the workflow, and returns the exit code.
func Main(build Framework) int {
	StayOffline()
	wf, err := Workflow(context.Background(), build)
	if err != nil {
		fmt.Fprintln(os.Stderr, err)
		return 1
	}
	p := runner.Builtins()
	p.Workflows = append(p.Workflows, wf)
	return command.Main(p)
}
