// Crasher is a worker that dies when it executes an order with the input true.
package main

import (
	"context"
	"encoding/json"
	"os"
	"syscall"
	"time"

	"github.com/leasehold/leasehold/pkg/runner"
	"github.com/leasehold/leasehold/pkg/tools"
	"github.com/leasehold/leasehold/pkg/tools/httptool"
	"github.com/leasehold/leasehold/pkg/workflow"
)

// An order's work takes longer than a fatal one needs to kill it.
const (
	workTime  = 2 * time.Second
	crashTime = 100 * time.Millisecond
)

func order(ctx context.Context, run *workflow.Run, fatal bool) (bool, error) {
	return workflow.Do(ctx, run, "work", func(context.Context) (bool, error) {
		if fatal {
			time.AfterFunc(crashTime, func() { _ = syscall.Kill(os.Getpid(), syscall.SIGKILL) })
		}
		<-time.After(workTime)
		return true, nil
	})
}

// unstable does not fit its journal in another process.
func unstable(ctx context.Context, run *workflow.Run, tool string) (bool, error) {
	request := struct {
		Task workflow.TaskID
		PID  int
	}{run.TaskID(), os.Getpid()}
	if _, err := (workflow.Tool[any, json.RawMessage]{Name: tool}).Call(ctx, run, "send", request); err != nil {
		return false, err
	}
	return workflow.Signal[bool]("go").Receive(ctx, run, "wait")
}

func main() {
	os.Exit(runner.Worker(runner.Program{
		Tools:     []tools.Factory{httptool.Factory()},
		Workflows: []workflow.Workflow{workflow.Define("order", order), workflow.Define("unstable", unstable)},
	}))
}
