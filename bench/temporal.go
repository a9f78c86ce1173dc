package main

import (
	"context"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"time"
)

const (
	temporalFigure = "http_calls_vs_temporal"
	guideFigure    = "guide_calls_vs_temporal"
)

func isTemporalFigure(name string) bool {
	return name == temporalFigure || name == guideFigure || isFaultFigure(name)
}

func (e experiment) needsTemporal() bool {
	return slices.ContainsFunc(e.Figures, func(f figure) bool { return isTemporalFigure(f.Name) })
}

// buildTemporal builds the program in bench/temporal into the repository's bin folder, and returns
// its path.
func buildTemporal(ctx context.Context) (string, error) {
	root, err := repositoryRoot(ctx)
	if err != nil {
		return "", err
	}
	program := filepath.Join(root, "bin", "bench-temporal")
	// The tag, which Temporal's own builds use, and the lack of debug information shorten the build.
	build := exec.CommandContext(ctx, "go", "build", "-trimpath", "-buildvcs=false", "-tags=disable_grpc_modules",
		"-gcflags=all=-dwarf=false", "-ldflags=-s -w", "-o", program, ".")
	build.Dir, build.Env = filepath.Join(root, "bench", "temporal"), append(os.Environ(), "CGO_ENABLED=0")
	if out, err := build.CombinedOutput(); err != nil {
		return "", fmt.Errorf("build Temporal: %w: %s", err, tail(out))
	}
	return program, nil
}

// temporalSides are the settings that Temporal is tried with. More shards allow more concurrent
// writes, but each costs CPU.
func (b *bench) temporalSides() []side {
	if b.opts.short {
		return []side{b.temporalSide(4, 8)}
	}
	return []side{b.temporalSide(4, 32), b.temporalSide(32, 100), b.temporalSide(512, stepClients)}
}

// temporalSide is a closed loop, like fleet.callRate. The sample's items are activities.
func (b *bench) temporalSide(shards, clients int) side {
	return side{fmt.Sprintf("Temporal, %d clients, %d shards", clients, shards), func(ctx context.Context) (sample, error) {
		if b.temporalErr != nil {
			return sample{}, b.temporalErr
		}
		service := startRemote()
		defer service.Close()
		return b.sampleOf(ctx, exec.CommandContext(ctx, b.temporal, "-shards", strconv.Itoa(shards), "-clients", strconv.Itoa(clients),
			"-url", service.URL+"/tool", "-request", callRequest, "-length", b.opts.time(6*time.Second, time.Second).String()))
	}}
}
