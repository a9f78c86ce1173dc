package main

import (
	"cmp"
	"context"
	"fmt"
	"os"
	"os/exec"
	"strings"
	"time"

	"github.com/leasehold/leasehold/internal/loops"
	"github.com/leasehold/leasehold/pkg/tools/functool"
	"github.com/leasehold/leasehold/pkg/workflow"
)

// These are for the tests of what a process gets from its host. testdata/served.py has the same settings.

func limit() string { return cmp.Or(os.Getenv("LIMIT"), "default") }

var readLimit = functool.Define("go_limit", functool.Options{Timeout: time.Minute}, func(context.Context, struct{}) (string, error) {
	return limit(), nil
})

var settings = workflow.Define("go_settings", func(ctx context.Context, run *workflow.Run, _ bool) (string, error) {
	ofTool, err := readLimit.Call(ctx, run, "limit", struct{}{})
	return limit() + " " + ofTool, err
})

// outliveOrphan waits for its own command only after a later orphan has been reaped.
var outliveOrphan = functool.Define("outlive_orphan", functool.Options{Timeout: time.Minute}, func(ctx context.Context, _ struct{}) (bool, error) {
	own := exec.CommandContext(ctx, "/bin/true")
	startErr := own.Start()
	orphan, err := exec.CommandContext(ctx, "/bin/sh", "-c", "sleep 1 & echo $!").Output()
	if err := cmp.Or(startErr, err); err != nil {
		return false, err
	}
	for loops.Sleep(ctx, 100*time.Millisecond) {
		if _, err := os.Stat("/proc/" + strings.TrimSpace(string(orphan))); err != nil {
			return true, own.Wait()
		}
	}
	return false, fmt.Errorf("the orphan remains: %w", ctx.Err())
})
