//go:build suite

package operator_test

import (
	"encoding/json"
	"fmt"
	"net/http"
	"slices"
	"time"

	"github.com/leasehold/leasehold/test/property/operator/internal/script"
)

type planCall struct {
	Tool    string          `json:"tool,omitempty"`
	Request json.RawMessage `json:"request,omitempty"`
}

type planStep struct {
	planCall
	ID         string    `json:"id"`
	Signal     string    `json:"signal,omitempty"`
	Timeout    string    `json:"timeout,omitempty"`
	Needs      []string  `json:"needs,omitempty"`
	Approval   bool      `json:"approval,omitempty"`
	OnRepeat   string    `json:"on_repeat,omitempty"`
	Compensate *planCall `json:"compensate,omitempty"`
}

func planOf(steps []script.Step, chained bool) string {
	var plan []planStep
	for i, s := range steps {
		p := planStep{ID: s.ID, Approval: s.Approval}
		switch s.Kind {
		case script.Loop:
			return unroll(s)
		case script.Wait:
			p.Signal = script.Signal
		case script.Expect:
			p.Signal = s.ID
			if s.TimeoutSeconds > 0 {
				p.Timeout = fmt.Sprint(s.TimeoutSeconds, "s")
			}
		default:
			p.Tool, p.OnRepeat = s.Tool, "reuse"
			p.Request = json.RawMessage(toJSON(script.Request{Step: s.ID, Amount: script.Amount}))
		}
		if chained && i > 0 && s.Tool != "" && steps[i-1].Tool != "" {
			p.Request = fmt.Appendf(nil, `{"step": %q, "amount": {"$ref": "steps.%s#/request/amount"}}`, s.ID, steps[i-1].ID)
		}
		if i > 0 && steps[i-1].Tool == "masked" {
			p.Request = fmt.Appendf(nil, `{"after": {"$ref": "steps.%s#/id"}, %s`, steps[i-1].ID, p.Request[1:])
		}
		if _, changes := changedTools[s.Tool]; changes {
			p.Request = withMember(p.Request, "card")
		}
		if s.Undo != "" {
			p.Compensate = &planCall{s.Undo, script.UndoRequest(s)}
		}
		if i > 0 {
			p.Needs = []string{steps[i-1].ID}
		}
		plan = append(plan, p)
	}
	return toJSON(map[string][]planStep{"steps": plan})
}

// unroll returns the plan of a job whose only step is a loop.
func unroll(loop script.Step) string {
	var (
		plan  []planStep
		needs []string
	)
	for i := range loop.Times {
		signal, call := fmt.Sprint("signal", i), fmt.Sprint("call", i)
		request := fmt.Appendf(nil, `{"step": {"$ref": "steps.%[1]s#/step"}, "amount": {"$ref": "steps.%[1]s#/amount"}}`, signal)
		plan = append(plan, planStep{ID: signal, Signal: loop.ID, Needs: needs}, planStep{ID: call, planCall: planCall{loop.Tool, request}})
		needs = []string{call}
	}
	return toJSON(map[string][]planStep{"steps": plan})
}

// submit makes the client's request.
func (j *activeJob) submit() bool {
	task, workflow, input := j.name, "plan", planOf(j.Steps, j.Chained)
	switch j.Kind {
	case mcpJob:
		j.callTool()
		return true
	case invoiceJob:
		task = fmt.Sprint(j.name, "-", len(j.events()))
	case familyJob:
		workflow, input = script.Name, toJSON(script.Input{ReportURL: j.serviceURL + "/reports/" + j.name, Steps: j.Steps})
		// The suite hurries the timers of script.Name, and would so continue a run that has crashed.
		if j.Attempts > 0 {
			workflow = script.TimedName
		}
	case timedJob:
		workflow, input = script.TimedName, toJSON(script.Input{Steps: j.Steps})
	case scheduleJob:
		return j.createSchedule()
	case chainJob:
		workflow, input = script.ChainName, toJSON(script.Input{ReportURL: j.serviceURL + "/reports/" + j.name, Steps: j.Steps})
	case agentJob:
		approve := []string{}
		for _, s := range j.Steps {
			if s.Approval && !slices.Contains(approve, s.Tool) {
				approve = append(approve, s.Tool)
			}
		}
		workflow = "agent"
		input = fmt.Sprintf(`{"model": "main", "prompt": %q, "tools": %s, "approve": %s}`, j.name, toJSON(callTools), toJSON(approve))
	}
	e, limits := event{verb: "submit", task: task}, ""
	if j.Attempts > 0 {
		limits = fmt.Sprintf(`, "max_attempts": %d`, j.Attempts)
	}
	if j.DeadlineSeconds > 0 {
		e.deadline = time.Now().Add(time.Duration(j.DeadlineSeconds) * time.Second).Truncate(time.Millisecond)
		limits += `, "deadline": ` + toJSON(e.deadline)
	}
	file := j.File(fmt.Sprintf(`{"task_id": %q, "tenant": %q, "workflow": %q, "input": %s%s}`, task, j.name, workflow, input, limits))
	return j.do(e, "task create", "-f", file)
}

// cancelOwn lets the client cancel its task twice, as after a lost response. Where it has no such right, the operator cancels.
func (j *activeJob) cancelOwn(task string) bool {
	if j.Kind == mcpJob {
		return j.actOnTask("cancel", task)
	}
	cancelled := j.cancelAfterPreview(event{verb: "cancel", task: task}, "task cancel")
	if cancelled {
		j.must("task cancel", task)
	}
	return cancelled
}

// mcpReply is a reply of /mcp.
type mcpReply struct {
	Status, Call, Receipt string
	Result                script.Receipt
}

func (r mcpReply) open() bool {
	return r.Status == "pending" || r.Status == "awaiting_approval" || r.Status == "unknown"
}

func (j *activeJob) callTool() {
	j.history.add(event{kind: acted, job: j.name, verb: "submit"})
	s := j.Steps[0]
	j.mcp(s.Tool, fmt.Sprintf(`{"step": %q, "amount": %d, "repeat_after": %q}`, s.ID, script.Amount, j.repeatAfter))
}

// repeatOnPurpose asks for a successor of the succeeded call.
func (j *activeJob) repeatOnPurpose() bool {
	if j.reply.Receipt == "" || j.reply.Result.ID == "" {
		return false
	}
	j.repeatAfter = j.reply.Receipt
	j.history.add(event{kind: acted, job: j.name, verb: "repeat-after", effect: j.reply.Result.ID})
	j.callTool()
	return true
}

func (j *activeJob) withdraw() bool {
	return j.reply.open() && j.history.attempt(event{job: j.name, verb: "withdraw", task: j.reply.Call}, func() bool {
		j.mcp("leasehold_cancel", fmt.Sprintf(`{"call": %q}`, j.reply.Call))
		return j.reply.Status == "cancelled"
	})
}

func (j *activeJob) mcp(tool, arguments string) {
	body := fmt.Sprintf(`{"jsonrpc": "2.0", "id": 1, "method": "tools/call", "params": {"name": %q, "arguments": %s}}`, tool, arguments)
	j.Until("/mcp is available", func() bool {
		response := fromJSON[struct {
			Result struct{ Content [1]struct{ Text string } }
		}](j.request(http.MethodPost, "/mcp?tenant="+j.name, j.clientToken, body))
		j.reply = fromJSON[mcpReply](response.Result.Content[0].Text)
		return j.reply.Status != "unavailable"
	})
	report := script.Report{Step: j.Steps[0].ID, Effect: j.reply.Result.ID}
	switch j.reply.Status {
	case "succeeded":
		report.Outcome = script.Succeeded
	case "undone":
		report.Outcome = script.Undone
	case "failed", "denied", "cancelled", "expired":
		report.Outcome = script.NoEffect
	default:
		return
	}
	j.history.add(event{
		kind: told, job: j.name, caller: mcpClient, task: j.reply.Call,
		request: script.Request{Step: report.Step}, outcome: report.Outcome, effect: report.Effect,
	})
}

// readOutcome lets the client read the outcome of its task, once for each run.
func (j *activeJob) readOutcome() {
	root := j.root()
	switch {
	case root.ID == "" || root.live():
	case j.Kind == mcpJob:
		if j.reply.open() {
			j.mcp("leasehold_wait", fmt.Sprintf(`{"call": %q}`, j.reply.Call))
		}
	case j.outcomeRead == root.ID:
	case root.Status == "succeeded":
		j.outcomeRead = root.ID
		receipts := fromJSON[script.Receipts](string(fromJSON[run](j.get("/runs/" + root.ID)).Result))
		for _, s := range script.Calls(j.Steps) {
			if receipt, ok := receipts.Steps[s.ID]; ok && (receipt.ID != "" || !j.withoutResult[s.ID]) {
				j.history.tell(j.name, submitter, script.Report{Step: s.ID, Outcome: script.Succeeded, Effect: receipt.ID})
			}
		}
	case j.ended():
		j.outcomeRead = root.ID
		j.readFailure(root)
	}
}

// readFailure reads a failed task whose compensations have succeeded. Each call with a compensation
// is then undone, unless the run reports its effect as standing, or the audit has led the operator to it.
func (j *activeJob) readFailure(root run) {
	var standing []operation
	kept := j.readKeptEffects(root)
	for _, r := range filter(j.runs, run.failed) {
		standing = append(standing, fromJSON[struct {
			Effects []operation `json:"standing_effects"`
		}](j.get("/runs/"+r.ID)).Effects...)
	}
	for _, s := range script.Calls(j.Steps) {
		stands := slices.ContainsFunc(j.operations, func(o operation) bool {
			return o.Request.Step == s.ID && slices.ContainsFunc(standing, func(effect operation) bool { return effect.ID == o.ID })
		})
		if s.Undo != "" && !stands && !slices.Contains(kept, s.ID) && !j.gaveUp(s.ID) && !j.foundLater(s.ID) {
			j.history.tell(j.name, submitter, script.Report{Step: s.ID, Outcome: script.Undone})
		}
	}
	if slices.ContainsFunc(j.operations, func(o operation) bool { return o.Task == "compensate/"+root.ID && o.Status == "succeeded" }) {
		j.history.tell(j.name, submitter, script.Report{Outcome: script.Undone})
	}
}
