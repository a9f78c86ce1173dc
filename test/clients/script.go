//go:build suite || compat

package clients

import (
	"context"
	"fmt"
	"os"
	"os/exec"
	"slices"
	"syscall"
	"testing"
	"time"

	"github.com/leasehold/leasehold/test/lab"
)

// Script is a running shell script. It is killed after five minutes, or when the test ends.
type Script struct {
	t     *testing.T
	ended chan error
}

func startScript(t *testing.T, dir, script string, environ ...string) Script {
	ended := make(chan error, 1)
	go func() { ended <- shell(t.Context(), dir, script, environ) }()
	return Script{t, ended}
}

// Until waits for a condition, and fails the test if the script ends first.
func (s Script) Until(what string, met func() bool) {
	s.t.Helper()
	lab.Until(s.t, what, func() bool {
		if len(s.ended) > 0 {
			s.t.Fatal("the client ended early:", <-s.ended)
		}
		return met()
	})
}

// Wait waits until the script ends, and fails the test unless it succeeded.
func (s Script) Wait() {
	s.t.Helper()
	if err := <-s.ended; err != nil {
		s.t.Fatal(err)
	}
}

func shell(ctx context.Context, dir, script string, environ []string) error {
	// The limit ends a script that hangs. The longest is the Python package's test suite, with five minutes beside other tests.
	ctx, cancel := context.WithTimeout(ctx, 15*time.Minute)
	defer cancel()
	cmd := exec.CommandContext(ctx, "bash", "-euo", "pipefail", "-c", script)
	cmd.Dir = dir
	cmd.Env = slices.Concat(os.Environ(), []string{"npm_config_audit=false", "PIP_DISABLE_PIP_VERSION_CHECK=1"}, environ)
	cmd.SysProcAttr = &syscall.SysProcAttr{Setpgid: true}
	cmd.Cancel = func() error { return syscall.Kill(-cmd.Process.Pid, syscall.SIGKILL) }
	if out, err := cmd.CombinedOutput(); err != nil {
		return fmt.Errorf("%s: %w\n%s", script, err, out)
	}
	return nil
}
