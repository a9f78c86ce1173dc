//go:build ci

package mirror_test

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"os"
	"time"

	"github.com/leasehold/leasehold/internal/loops"
	"github.com/leasehold/leasehold/pkg/command"
	"github.com/leasehold/leasehold/pkg/protocol"
	"github.com/leasehold/leasehold/pkg/runner"
	"github.com/leasehold/leasehold/pkg/tools/functool"
	"github.com/leasehold/leasehold/pkg/tools/sendonce"
	"github.com/leasehold/leasehold/pkg/workflow"
)

var httpClient = sendonce.New(sendonce.Options{Idle: 5 * time.Second}).HTTPClient()

// serviceVariable has the service's URL, and makes the test binary run the application.
const serviceVariable = "MIRROR_SERVICE"

func runApp() int {
	p := runner.Builtins()
	p.Tools = append(p.Tools, copyRows.Factory(), upsertRows.Factory())
	p.Workflows = append(p.Workflows, mirror, copyInChild)
	return command.Main(p)
}

// call identifies one resumable call. A copy has one task after another, and each task makes a call for each round.
type call struct{ Copy, Task, Round int }

type job struct {
	Call call
	From int
}

type write struct {
	job

	Operation protocol.OperationID
	Process   int
}

// post sends one request to the service, which responds with a position in the source.
func post[T any](ctx context.Context, path string, message T) (position int, err error) {
	body, err := json.Marshal(message)
	if err != nil {
		return 0, err
	}
	req, err := http.NewRequestWithContext(ctx, http.MethodPost, os.Getenv(serviceVariable)+path, bytes.NewReader(body))
	if err != nil {
		return 0, err
	}
	resp, err := httpClient.Do(req)
	if err != nil {
		return 0, err
	}
	defer resp.Body.Close()
	err = json.NewDecoder(resp.Body).Decode(&position)
	return position, err
}

const heartbeat = 5 * time.Second

func options(repeatable bool) functool.Options {
	return functool.Options{Resumable: true, Repeatable: repeatable, Timeout: time.Hour, Heartbeat: heartbeat, MaxRequest: 2 * time.Second}
}

var (
	copyRows   = functool.Define("copy", options(false), copyForever)
	upsertRows = functool.Define("upsert", options(true), copyForever)
)

// startCall uses the repeatable tool for half of the copies.
func startCall(ctx context.Context, run *workflow.Run, id workflow.StepID, j job) workflow.Future[int] {
	if j.Call.Copy%4 >= 2 {
		return upsertRows.Start(ctx, run, id, j)
	}
	return copyRows.Start(ctx, run, id, j)
}

// copyForever makes a request even if there is no new row, so that the service notices a call that still runs.
func copyForever(ctx context.Context, j job) (int, error) {
	saved, err := functool.Progress[int](ctx)
	j.From = max(j.From, saved)
	wanted := functool.WhileWanted(ctx)
	for err == nil && wanted.Err() == nil {
		if j.From, err = post(ctx, "/write", write{j, functool.Request(ctx).OperationID, os.Getpid()}); err == nil {
			err = functool.SaveProgress(ctx, j.From)
			loops.Sleep(wanted, 200*time.Millisecond)
		}
	}
	if err == nil && errors.Is(context.Cause(wanted), functool.ErrUnwanted) {
		return j.From, nil
	}
	return 0, errors.Join(err, ctx.Err())
}

var copyInChild = workflow.Define("copy", func(ctx context.Context, run *workflow.Run, j job) (int, error) {
	return startCall(ctx, run, "rows", j).Get(ctx)
})

// orders has "pause", "resume" and "drop".
const orders workflow.Signal[string] = "order"

// mirror makes the calls of every second copy in children.
var mirror = workflow.Define("mirror", func(ctx context.Context, run *workflow.Run, j job) (int, error) {
	step := func(name string) workflow.StepID { return workflow.SafeID(fmt.Sprint(name, "-", j.Call.Round)) }
	tell := func(what string) (int, error) {
		return workflow.Do(ctx, run, step(what), func(ctx context.Context) (int, error) { return post(ctx, "/"+what, j.Call) })
	}
	start := startCall
	if j.Call.Copy%2 == 1 {
		start = copyInChild.Start
	}
	for ; ; j.Call.Round++ {
		copying := start(ctx, run, step("copy"), j)
		order, err := orders.Receive(ctx, run, step("order"))
		if err != nil {
			return 0, err
		}
		if err := copying.Cancel(ctx); err != nil {
			return 0, err
		}
		// A child, or a call that was still unsent, has no position. The next call then copies some rows again.
		if position, err := copying.Get(ctx); err == nil {
			j.From = position
		}
		if _, err = tell("ended"); err == nil && order == "pause" {
			order, err = orders.Receive(ctx, run, step("paused"))
		}
		if err != nil {
			return 0, err
		}
		if order == "drop" {
			return tell("drop")
		}
	}
})
