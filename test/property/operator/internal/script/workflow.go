package script

import (
	"bytes"
	"context"
	"crypto/sha256"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"net/http"
	"time"

	"github.com/leasehold/leasehold/pkg/workflow"
)

// Name is the workflow's name.
const Name = "script"

// callTimeout limits a call with [Step.Timeout].
const callTimeout = 300 * time.Millisecond

var errRolledBack = errors.New("rolled back")

// Input is the workflow's input.
type Input struct {
	// ReportURL receives lists of [Report]. They bypass the ledger, so a restore does not lose them.
	ReportURL string
	Steps     []Step
	// Earlier holds the receipts from before a continue-as-new.
	Earlier map[string]Receipt
	// Talks is the step id of a child with [Step.Talks].
	Talks string `json:",omitempty"`
}

// UndoRequest returns the request of a call's compensation.
func UndoRequest(s Step) json.RawMessage {
	return fmt.Appendf(nil, `{"step": %q, "amount": %d, "undoes": {"$ref": "result#/id"}}`, s.ID, Amount)
}

func (s Step) stepID() workflow.StepID {
	if !s.Derived {
		return workflow.StepID(s.ID)
	}
	digest := sha256.Sum256(fmt.Appendf(nil, `{"amount":%d,"step":%q}`, Amount, s.ID))
	return workflow.StepID(fmt.Sprintf("%s:%x:1", s.Tool, digest[:5]))
}

// New returns the workflow.
func New() workflow.Workflow { return define(Name, Name) }

func define(name, childName string) workflow.Definition[Input, Receipts] {
	return workflow.Define(name, func(ctx context.Context, run *workflow.Run, in Input) (Receipts, error) {
		e := execution{run, in.ReportURL, map[string]Receipt{}, childName, map[string]bool{}}
		if in.Talks != "" {
			return e.executeTalking(ctx, in)
		}
		return e.execute(ctx, in)
	})
}

type execution struct {
	run       *workflow.Run
	reportURL string
	receipts  map[string]Receipt
	childName string
	// late holds the ids of the waits that have timed out.
	late map[string]bool
}

func (e execution) execute(ctx context.Context, in Input) (Receipts, error) {
	maps.Copy(e.receipts, in.Earlier)
	for i, s := range in.Steps {
		if s.Late != e.late[s.After] {
			continue
		}
		var err error
		switch s.Kind {
		case Wait:
			err = e.wait(ctx, s)
		case Child:
			err = e.child(ctx, s)
		case Abandon:
			err = e.abandon(ctx, s)
		case Expect, Delegate:
			err = e.await(ctx, s)
		case Loop:
			err = e.loop(ctx, s)
		case Tick:
			err = e.tick(ctx, s)
		case Read:
			err = e.read(ctx, s)
		case Fail:
			err = e.fail(ctx, s)
		case Continue:
			err = workflow.ContinueAsNew(Input{ReportURL: in.ReportURL, Steps: in.Steps[i+1:], Earlier: e.receipts})
		default:
			err = e.call(ctx, s)
		}
		if _, refused := errors.AsType[*workflow.CallError](err); refused && s.Rollback {
			err = errors.Join(errRolledBack, err)
			if i > 0 && in.Steps[i-1].Undo != "" && e.receipts[in.Steps[i-1].ID].ID != "" {
				err = errors.Join(err, e.run.Compensate(ctx, in.Steps[i-1].stepID()))
			}
		}
		if err != nil {
			return Receipts{}, err
		}
	}
	return Receipts{e.receipts}, nil
}

func (e execution) wait(ctx context.Context, s Step) error {
	_, err := workflow.Signal[json.RawMessage](Signal).Receive(ctx, e.run, workflow.StepID(s.ID+".signal"))
	return err
}

func (e execution) call(ctx context.Context, s Step) error {
	receipt, err := e.send(ctx, s)
	_, refused := errors.AsType[*workflow.CallError](err)
	repeat, stopped := errors.AsType[*workflow.RepeatError](err)
	timedOut := errors.Is(err, context.DeadlineExceeded)
	switch {
	case timedOut && errors.Is(err, workflow.ErrMayTakeEffect):
		return nil
	case timedOut, refused && s.Optional:
		return e.report(ctx, s.ID+".failed", []Report{{Step: s.ID, Outcome: NoEffect}})
	case stopped && repeat.Result == nil: // purged
		err = nil
	case stopped:
		err = json.Unmarshal(repeat.Result, &receipt)
	case err == nil && s.Revert && s.Undo != "":
		return e.compensate(ctx, s)
	}
	if err != nil {
		return err
	}
	e.receipts[s.ID] = receipt
	return nil
}

func (e execution) send(ctx context.Context, s Step) (Receipt, error) {
	tool := workflow.Tool[Request, Receipt]{Name: s.Tool}
	if s.Approval {
		tool.Hold = workflow.HoldApproval
	}
	if s.Undo != "" {
		tool.Compensate = &workflow.Compensation{Tool: s.Undo, Request: UndoRequest(s), Inherited: true}
	}
	if s.Timeout {
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeout(ctx, max(callTimeout, time.Duration(s.TimeoutSeconds)*time.Second))
		defer cancel()
	}
	return tool.Call(ctx, e.run, s.stepID(), Request{Step: s.ID, Amount: Amount})
}

func (e execution) start(ctx context.Context, s Step) (workflow.Future[Receipts], error) {
	in := Input{ReportURL: e.reportURL, Steps: s.Steps}
	if s.Talks {
		in.Talks = s.ID
	}
	child := workflow.Child[Input, Receipts](e.childName).StartWith(ctx, e.run, workflow.StepID(s.ID), in, workflow.ChildOptions{IndependentUndo: s.Independent})
	return child, e.tellChild(ctx, s)
}

func (e execution) child(ctx context.Context, s Step) error {
	child, err := e.start(ctx, s)
	if err != nil {
		return err
	}
	result, err := child.Get(ctx)
	if err == nil && s.Talks {
		err = e.hearRest(ctx, s.ID, s.ID, nil)
	}
	_, failed := errors.AsType[*workflow.ChildError](err)
	if !failed || !s.Optional {
		maps.Copy(e.receipts, result.Steps)
		return err
	}
	if errors.Is(err, workflow.ErrMayTakeEffect) {
		return e.compensate(ctx, s)
	}
	var reports []Report
	for _, call := range Calls(s.Steps) {
		reports = append(reports, Report{Step: call.ID, Outcome: NoEffect})
	}
	return e.report(ctx, s.ID+".failed", reports)
}

func (e execution) abandon(ctx context.Context, s Step) error {
	child, err := e.start(ctx, s)
	if err != nil {
		return err
	}
	if err := e.wait(ctx, s); err != nil {
		return err
	}
	if err := child.Cancel(ctx); err != nil {
		return err
	}
	return e.compensate(ctx, s)
}

func (e execution) compensate(ctx context.Context, s Step) error {
	if err := e.run.Compensate(ctx, s.stepID()); err != nil {
		return err
	}
	var reports []Report
	for _, call := range Calls([]Step{s}) {
		if call.Undo != "" {
			reports = append(reports, Report{Step: call.ID, Outcome: Undone})
		}
	}
	return e.report(ctx, s.ID+".undone", reports)
}

// report is a step, so that neither a replay nor a rehearsal repeats it.
func (e execution) report(ctx context.Context, id string, reports []Report) error {
	_, err := workflow.Do(ctx, e.run, workflow.StepID(id), func(ctx context.Context) (bool, error) {
		return true, post(ctx, e.reportURL, reports)
	})
	return err
}

func post[T []Report | Visit](ctx context.Context, url string, value T) error {
	body, err := json.Marshal(value)
	if err != nil {
		return err
	}
	req, err := http.NewRequestWithContext(ctx, http.MethodPost, url, bytes.NewReader(body))
	if err != nil {
		return err
	}
	resp, err := (&http.Client{Timeout: time.Minute}).Do(req)
	if err != nil {
		return err
	}
	if err := resp.Body.Close(); err != nil || resp.StatusCode == http.StatusOK {
		return err
	}
	return ErrUnavailable
}
