// Package shop has a user's workflows and tools, whose runs are stored in the fixtures. Port them when the API
// changes, as a user would: keep each workflow's step ids and requests. For a new feature, add a workflow.
//
// Each workflow finishes some steps, and then waits for the upgrade. Its result and its effects
// depend on the finished steps, so a worker that misreads them produces others.
package shop

import "github.com/leasehold/leasehold/pkg/runner"

// Program returns the built-in workflows and tools, and those of the package.
func Program() runner.Program {
	p := runner.Builtins()
	p.Workflows = append(p.Workflows,
		order, resuming, unordered,
		gated, signals, parent, continued, selecting, timer, timeouts, expiring, futures, handled, patched, compensated, payroll,
		guarded,
		quoting, misfit, trip,
		packing,
		support, rendering,
		editor, reporter, exporting,
	)
	p.Tools = append(p.Tools,
		pack.Factory(), undo.Factory(),
		wire.Factory(), render.Factory(),
		export.Factory(),
	)
	return p
}
