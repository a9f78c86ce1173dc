package main

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
)

// programNames are the shipped processes. Each has the database role of its name.
var programNames = []string{"worker", "dispatcher", "reconciler"}

// buildPrograms builds the shipped binaries into dir, as `make build` does.
func buildPrograms(ctx context.Context, dir string) error {
	root, err := exec.CommandContext(ctx, "go", "list", "-m", "-f", "{{.Dir}}", "github.com/leasehold/leasehold").Output()
	if err != nil {
		return fmt.Errorf("find the repository (run the benchmark inside it): %w", err)
	}
	args := []string{"build", "-trimpath", "-buildvcs=false", "-ldflags=-s -w", "-o", dir}
	for _, name := range programNames {
		args = append(args, "./cmd/"+name)
	}
	build := exec.CommandContext(ctx, "go", args...)
	build.Dir, build.Env = string(bytes.TrimSpace(root)), append(os.Environ(), "CGO_ENABLED=0")
	if out, err := build.CombinedOutput(); err != nil {
		return fmt.Errorf("build the programs: %w: %s", err, out)
	}
	return nil
}

// startPrograms runs one of each shipped binary until the roles stop. It calls
// exited, with the end of the log, for one that exits earlier.
func (b *bench) startPrograms(ctx context.Context, r *roles, d *database, config string, exited func(error)) error {
	if b.programsErr != nil {
		return b.programsErr
	}
	file := filepath.Join(b.programs, d.name+".yaml")
	if err := os.WriteFile(file, []byte(config), 0o600); err != nil {
		return err
	}
	// Such variables would override the defaults that are being measured.
	environ := slices.DeleteFunc(os.Environ(), func(v string) bool { return strings.HasPrefix(v, "LEASEHOLD_") })
	for _, name := range programNames {
		log, err := os.Create(filepath.Join(b.programs, d.name+"-"+name+".log"))
		if err != nil {
			return err
		}
		r.closes = append(r.closes, func() { _ = log.Close() })
		cmd := exec.CommandContext(ctx, filepath.Join(b.programs, name), "--config", file)
		cmd.Env = append(slices.Clone(environ), "LEASEHOLD_DATABASE_DSN="+d.dsn(name))
		cmd.Stdout, cmd.Stderr, cmd.SysProcAttr = log, log, exitWithParent()
		if err := cmd.Start(); err != nil {
			return fmt.Errorf("start the %s: %w", name, err)
		}
		r.all.Go(func() {
			if err := cmd.Wait(); ctx.Err() == nil {
				text, readErr := os.ReadFile(log.Name())
				exited(errors.Join(fmt.Errorf("the %s exited: %s", name, text[max(len(text)-1000, 0):]), err, readErr))
			}
		})
	}
	return nil
}
