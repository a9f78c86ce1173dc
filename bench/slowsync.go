package main

import (
	"context"
	_ "embed"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
)

//go:embed slowsync/slowsync.c
var slowsyncC []byte

var errNoCompiler = errors.New("no C compiler on this machine: a slower disk cannot be imitated")

// buildSlowsync compiles a library that slows each fsync by 1 ms, into a world-readable location.
// It needs a C compiler but no privileges or mounts.
func buildSlowsync(ctx context.Context) (path string, remove func(), err error) {
	compiler := ""
	for _, name := range []string{"cc", "gcc", "clang"} {
		if found, err := exec.LookPath(name); err == nil {
			compiler = found
			break
		}
	}
	if compiler == "" {
		return "", nil, errNoCompiler
	}
	dir, err := os.MkdirTemp("", "leasehold-bench")
	if err != nil {
		return "", nil, err
	}
	remove = func() { _ = os.RemoveAll(dir) }
	source := filepath.Join(dir, "slowsync.c")
	path = filepath.Join(dir, "slowsync.so")
	err = errors.Join(os.Chmod(dir, 0o755), os.WriteFile(source, slowsyncC, 0o644))
	if err == nil {
		var out []byte
		if out, err = exec.CommandContext(ctx, compiler, "-shared", "-fPIC", "-O2", "-o", path, source, "-ldl").CombinedOutput(); err != nil {
			err = fmt.Errorf("compile slowsync.c: %w: %s", err, out)
		}
	}
	if err == nil {
		err = os.Chmod(path, 0o755)
	}
	if err != nil {
		remove()
		return "", nil, err
	}
	return path, remove, nil
}
