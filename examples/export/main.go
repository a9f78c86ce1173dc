// Command export is the leasehold command with a workflow that copies PostgreSQL tables to files.
package main

import (
	"context"
	"fmt"
	"os"

	"github.com/leasehold/leasehold/pkg/command"
	"github.com/leasehold/leasehold/pkg/runner"
	"github.com/leasehold/leasehold/pkg/workflow"
)

func main() {
	p := runner.Builtins()
	p.Tools = append(p.Tools, exportTable.Factory(), deleteExport.Factory())
	p.Workflows = append(p.Workflows, exportTables)
	os.Exit(command.Main(p))
}

// exportTables exports all the tables or none. If it fails or is cancelled, the finished exports are deleted.
var exportTables = workflow.Define("export", func(ctx context.Context, run *workflow.Run, tables []Table) ([]Export, error) {
	var exports []Export
	for i, table := range tables {
		export, err := exportTable.Call(ctx, run, workflow.SafeID(fmt.Sprint("table-", i+1)), table)
		if err != nil {
			return nil, err
		}
		exports = append(exports, export)
	}
	return exports, nil
})
