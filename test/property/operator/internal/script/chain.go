package script

import (
	"context"
	"maps"

	"github.com/leasehold/leasehold/pkg/workflow"
)

// ChainName is the name of a workflow that makes one call in each run, and continues as new.
const ChainName = "chain"

// ReleaseVariable is "new" in the environment of the chain's second release.
const ReleaseVariable = "SCRIPT_RELEASE"

// Quoted is the outcome that each run of a chain reports once. Its Effect is the run.
const Quoted = "quoted"

// NewChain returns a release of the chain. The second has carelessly renamed a field and a step.
func NewChain(second bool) workflow.Workflow {
	type before struct {
		Input
		Page int
	}
	type after struct {
		Input
		Cursor int
	}
	if second {
		return workflow.Define(ChainName, func(ctx context.Context, run *workflow.Run, in after) (Receipts, error) {
			return link(ctx, run, "price", in.Input, in.Cursor, func(next Input) error { return workflow.ContinueAsNew(after{next, in.Cursor + 1}) })
		})
	}
	return workflow.Define(ChainName, func(ctx context.Context, run *workflow.Run, in before) (Receipts, error) {
		return link(ctx, run, "quote", in.Input, in.Page, func(next Input) error { return workflow.ContinueAsNew(before{next, in.Page + 1}) })
	})
}

func link(ctx context.Context, run *workflow.Run, quoteStep string, in Input, position int, next func(Input) error) (Receipts, error) {
	e := execution{run: run, reportURL: in.ReportURL, receipts: map[string]Receipt{}}
	maps.Copy(e.receipts, in.Earlier)
	if err := e.report(ctx, quoteStep, []Report{{Step: quoteStep, Outcome: Quoted, Effect: run.RunID().String()}}); err != nil {
		return Receipts{}, err
	}
	if err := e.call(ctx, in.Steps[position]); err != nil || position == len(in.Steps)-1 {
		return Receipts{e.receipts}, err
	}
	in.Earlier = e.receipts
	return Receipts{}, next(in)
}
