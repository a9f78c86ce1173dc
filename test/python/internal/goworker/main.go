// Command goworker is the leasehold command with the workflow "go", which interprets generated programs.
// It is the reference for testdata/interpreter.py. It also has the workflows of the file that RELEASE names.
package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"os"

	"github.com/leasehold/leasehold/pkg/command"
	"github.com/leasehold/leasehold/pkg/runner"
	"github.com/leasehold/leasehold/pkg/workflow"
)

func main() {
	p := runner.Builtins()
	p.Workflows = append(p.Workflows, workflow.Define("go", interpret), settings)
	p.Tools = append(p.Tools, readLimit.Factory(), outliveOrphan.Factory())
	if file := os.Getenv("RELEASE"); file != "" {
		workflows, err := loadRelease(file)
		if err != nil {
			fmt.Fprintln(os.Stderr, err)
			os.Exit(1)
		}
		p.Workflows = append(p.Workflows, workflows...)
	}
	os.Exit(command.Main(p))
}

var errRefused = errors.New("refused")

// read asks the mock service for a value.
func read(ctx context.Context, task, name string) (string, error) {
	query := url.Values{"task": {task}, "name": {name}}
	req, err := http.NewRequestWithContext(ctx, http.MethodGet, "http://"+os.Getenv("SERVICE")+"/read?"+query.Encode(), nil)
	if err != nil {
		return "", err
	}
	resp, err := new(http.Client).Do(req)
	if err != nil {
		return "", err
	}
	defer resp.Body.Close()
	if resp.StatusCode == http.StatusForbidden {
		return "", workflow.Fail(errRefused)
	}
	if resp.StatusCode == http.StatusServiceUnavailable {
		return "", errRefused
	}
	value, err := io.ReadAll(resp.Body)
	return string(value), err
}
