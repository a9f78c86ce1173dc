package shop

import (
	"context"
	"fmt"
	"time"

	"github.com/leasehold/leasehold/pkg/tools/functool"
	"github.com/leasehold/leasehold/pkg/workflow"
)

var resumable = functool.Options{Resumable: true, Timeout: 24 * time.Hour}

// export writes three parts. Its first attempt stops after one of them, until its process is told to stop.
var export = functool.Define("export", resumable, func(ctx context.Context, in intent) (int, error) {
	parts, err := functool.Progress[int](ctx)
	for err == nil && parts < 3 {
		parts++
		if _, err := post(ctx, intent{Task: fmt.Sprint(in.Task, "-", parts)}); err != nil {
			return 0, err
		}
		err = functool.SaveProgress(ctx, parts)
		if firstTime("export-attempt") {
			<-ctx.Done()
			return 0, ctx.Err()
		}
	}
	return parts, err
})

var exporting = workflow.Define("exporting", func(ctx context.Context, run *workflow.Run, _ struct{}) (int, error) {
	return export.Call(ctx, run, "call", intentOf(run, "part"))
})
