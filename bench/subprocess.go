package main

import (
	"bytes"
	"context"
	"fmt"
	"os"
	"os/exec"
	"strconv"
)

// sampleOf runs a program that makes one repetition in an empty database, and prints its items and nanoseconds.
func (b *bench) sampleOf(ctx context.Context, cmd *exec.Cmd) (sample, error) {
	d, err := b.server.empty(ctx)
	if err != nil {
		return sample{}, err
	}
	defer d.close()
	cmd.Env = append([]string{"GOGC=" + strconv.Itoa(gcPercent)}, os.Environ()...)
	for _, role := range []string{"", "operator", "worker", "dispatcher"} {
		cmd.Env = append(cmd.Env, "BENCH_DSN"+role+"="+d.dsn(role))
	}
	var stderr bytes.Buffer
	cmd.Stderr = &stderr
	cmd.SysProcAttr = exitWithParent()
	out, err := cmd.Output()
	if err != nil {
		return sample{}, fmt.Errorf("%w: %s", err, tail(stderr.Bytes()))
	}
	var s sample
	if _, err := fmt.Sscan(string(out), &s.Items, &s.Elapsed); err != nil {
		return sample{}, fmt.Errorf("parse %q: %w", tail(out), err)
	}
	return s, nil
}

// tail returns the end of a program's output.
func tail(out []byte) []byte { return out[max(len(out)-1000, 0):] }
