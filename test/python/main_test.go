//go:build suite

package python_test

import (
	"os"
	"testing"

	"github.com/leasehold/leasehold/internal/testutil/pythontest"
	"github.com/leasehold/leasehold/test/lab"
	"github.com/leasehold/leasehold/test/lab/labtest"
)

// programs builds leasehold, or any other program, on first use.
var programs = lab.Programs{Extra: []string{"./test/python/internal/goworker", "./test/python/internal/gotools"}}

func TestMain(m *testing.M) { os.Exit(labtest.Run(m, &programs)) }

// venv returns the folder of a Python environment with the client's dependencies, but without the client.
func venv(t *testing.T) string {
	t.Helper()
	return pythontest.Venv(t, programs.Root, pythontest.ClientRequirements)
}
