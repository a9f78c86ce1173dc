//go:build suite

package python_test

import (
	"context"
	"os/exec"
	"path/filepath"
	"testing"

	"github.com/leasehold/leasehold/internal/testutil/pythontest"
	"github.com/leasehold/leasehold/test/lab"
)

// This file of the package's tests runs apart from the others, because `make mutants` needs a short Go test.
func TestStalledToolsRunNoAbandonedCall(t *testing.T) {
	t.Parallel()
	environment := venv(t)
	folder := filepath.Join(programs.Root, "clients/python/tests/app")
	ctx, cancel := context.WithTimeout(t.Context(), 5*lab.Limit)
	defer cancel()
	cmd := exec.CommandContext(ctx, filepath.Join(environment, "bin/python3"), "-m", "pytest", "-xq", "--tb=short",
		"-p", "no:cacheprovider", "--basetemp", t.TempDir(), filepath.Join(folder, "test_unruly_tools.py"))
	cmd.Env = pythontest.Environ(environment, programs.Root, folder)
	if out, err := cmd.CombinedOutput(); err != nil {
		t.Fatalf("%v\n%s", err, out)
	}
}
