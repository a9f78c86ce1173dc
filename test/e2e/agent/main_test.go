//go:build release

package agent_test

import (
	"os"
	"testing"

	"github.com/leasehold/leasehold/test/lab"
	"github.com/leasehold/leasehold/test/lab/labtest"
)

var programs = lab.Programs{Extra: []string{"./test/e2e/agent/internal/ownloop"}}

func TestMain(m *testing.M) { os.Exit(labtest.Run(m, &programs)) }
