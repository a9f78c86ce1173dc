// Command gotools is the leasehold command with the workflow "functions" and its Go tools. RELEASE selects their
// types, and BUG names a tool that has a nil pointer.
package main

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"os"
	"time"

	"github.com/leasehold/leasehold/pkg/command"
	"github.com/leasehold/leasehold/pkg/runner"
	"github.com/leasehold/leasehold/pkg/tools/functool"
	"github.com/leasehold/leasehold/pkg/workflow"
)

// These are the releases of a request. Each has a field more than the one before.
type (
	plainOrder struct {
		Task  string
		Lines []struct{ Count int }
	}
	giftOrder struct {
		plainOrder

		Gift bool
	}
	wrappedOrder struct {
		Task  string
		Gift  bool
		Lines []struct{ Count, Paper int }
	}
)

func main() {
	p := runner.Builtins()
	releases := map[string]func(*runner.Program, string){"0": link[plainOrder], "1": link[giftOrder], "2": link[wrappedOrder]}
	releases[os.Getenv("RELEASE")](&p, os.Getenv("BUG"))
	os.Exit(command.Main(p))
}

// link uses T for every request and result, so the request of the undo changes too. The workflow fails on purpose if its input is true.
func link[T any](p *runner.Program, bug string) {
	ask := func(path string) functool.Func[T, T] {
		return func(ctx context.Context, in T) (T, error) {
			order, tool := new(convert[plainOrder](in)), functool.Request(ctx).Tool
			if tool == bug && path != "find" {
				order = nil
			}
			return in, request(ctx, path, url.Values{"task": {order.Task}, "name": {tool}, "key": {functool.IdempotencyKey(ctx)}})
		}
	}
	const timeout = 3 * time.Second
	refund := functool.Define("refund", functool.Options{}, ask("post"))
	charge := functool.Define("charge", functool.Options{}, ask("post")).WithUndo(refund)
	quote := functool.Define("quote", functool.Options{ReadOnly: true, Attempts: 2}, ask("read"))
	ship := functool.Define("ship", functool.Options{AbsenceIsProof: true, Attempts: 2, Timeout: timeout, MaxRequest: timeout}, ask("post")).WithQuery(ask("find"))
	p.Tools = append(p.Tools, refund.Factory(), charge.Factory(), quote.Factory(), ship.Factory())
	p.Workflows = append(p.Workflows, workflow.Define("functions", func(ctx context.Context, run *workflow.Run, fails bool) (string, error) {
		order := convert[T](plainOrder{Task: string(run.TaskID()), Lines: []struct{ Count int }{{1}}})
		for _, tool := range []functool.Definition[T, T]{charge, quote, ship} {
			if _, err := tool.Call(ctx, run, workflow.SafeID(tool.Name), order); err != nil {
				return "", err
			}
		}
		if fails {
			return "", workflow.Fail(errors.New("as planned"))
		}
		return "shipped", nil
	}))
}

// convert copies the fields that both types have.
func convert[To, From any](from From) (to To) {
	data, err := json.Marshal(from)
	if err := errors.Join(err, json.Unmarshal(data, &to)); err != nil {
		panic(err)
	}
	return to
}

func request(ctx context.Context, path string, query url.Values) error {
	req, err := http.NewRequestWithContext(ctx, http.MethodPost, "http://"+os.Getenv("SERVICE")+"/"+path+"?"+query.Encode(), nil)
	if err != nil {
		return err
	}
	resp, err := new(http.Client).Do(req)
	if err != nil {
		return err
	}
	defer resp.Body.Close()
	switch resp.StatusCode {
	case http.StatusOK, http.StatusCreated:
		return nil
	case http.StatusNotFound:
		return functool.ErrAbsent
	}
	return fmt.Errorf("the service answered %s", resp.Status)
}
