package runner

import (
	"github.com/leasehold/leasehold/pkg/tools"
	"github.com/leasehold/leasehold/pkg/tools/exectool"
	"github.com/leasehold/leasehold/pkg/tools/httptool"
	"github.com/leasehold/leasehold/pkg/tools/mcptool"
	"github.com/leasehold/leasehold/pkg/tools/sqltool"
	"github.com/leasehold/leasehold/pkg/workflow"
	"github.com/leasehold/leasehold/pkg/workflow/compensation"
	"github.com/leasehold/leasehold/pkg/workflow/plan"
)

// Builtins returns the stock program: the plan and compensation workflows and the
// built-in adapters.
func Builtins() Program {
	return Program{
		Workflows: []workflow.Workflow{plan.New(), compensation.New()},
		Tools:     []tools.Factory{httptool.Factory(), exectool.Factory(), sqltool.Factory(), mcptool.Factory()},
	}
}
