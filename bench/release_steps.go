package main

import (
	"context"
	"os/exec"
	"path/filepath"
	"strconv"
)

const (
	doReleaseFigure   = "do_steps_vs_release"
	callReleaseFigure = "call_steps_vs_release"
)

// buildStepsScript builds the benchmark of the commit $2 as $1/$2/steps.
const buildStepsScript = `
patch=$PWD/bench/release_steps.patch
cd "$source"
git init -q
git apply "$patch"
go build -C bench -trimpath -buildvcs=false -o "$1/$2/steps" .`

// releaseSide is the previous release's own clientSide, on the same server. Given a workflow, the folder of the release's
// source and a Python environment, it is the release's pythonSide.
func (b *bench) releaseSide(kind stepKind, python ...string) side {
	return side{string(kind) + " steps, " + previousRelease, func(ctx context.Context) (sample, error) {
		if b.releaseStepsErr != nil {
			return sample{}, b.releaseStepsErr
		}
		program := filepath.Join(b.releaseSteps, previousRelease, "steps")
		args := append([]string{string(kind), strconv.FormatBool(b.opts.short)}, python...)
		return b.sampleOf(ctx, exec.CommandContext(ctx, program, args...))
	}}
}
