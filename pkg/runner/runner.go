// Package runner runs a worker, dispatcher or reconciler with your own workflows
// and adapters.
//
//	func main() {
//		p := runner.Builtins()
//		p.Tools = append(p.Tools, jira.Factory())
//		os.Exit(runner.Dispatcher(p))
//	}
//
// The program has the same configuration, flags, signals and exit codes as the
// stock one. Give all three roles the same [Program]: workers need each tool's
// capabilities, and reconcilers need its adapter.
//
// [Worker], [Dispatcher] and [Reconciler] read the command line and handle signals,
// so call only one of them, once. To run roles inside your own program, use
// [Service].
package runner

import (
	"github.com/leasehold/leasehold/internal/app"
	"github.com/leasehold/leasehold/pkg/tools"
	"github.com/leasehold/leasehold/pkg/tools/datapolicy"
	"github.com/leasehold/leasehold/pkg/workflow"
	"github.com/leasehold/leasehold/pkg/workflow/agent"
)

// Program lists the workflows and extensions available to a process.
type Program struct {
	// Workflows are the workflows that a worker can execute.
	Workflows []workflow.Workflow
	// Tools are function tools, and the adapter kinds that the configuration can use.
	Tools []tools.Factory
	// KMS are the key management services that `data.kms_uri` may name.
	KMS []datapolicy.KMS
	// Models are chat models in addition to those of the configuration. A worker that has any model runs the built-in
	// agent workflow, unless Workflows has one of that name or the setting worker.workflows excludes it.
	Models map[string]agent.Model
}

// Worker runs a worker until it is signalled to stop, and returns the exit code.
func Worker(p Program) int { return app.Main(app.Worker(p.Workflows, p.Tools, p.Models)) }

// Dispatcher is like [Worker] but runs a dispatcher.
func Dispatcher(p Program) int { return app.Main(app.Dispatcher(p.Tools, p.KMS...)) }

// Reconciler is like [Worker] but runs a reconciler.
func Reconciler(p Program) int { return app.Main(app.Reconciler(p.Tools, p.KMS...)) }
