//go:build release

package load_test

import (
	"os"
	"testing"

	"github.com/leasehold/leasehold/test/lab"
	"github.com/leasehold/leasehold/test/lab/labtest"
)

var programs = lab.Programs{Extra: []string{"./examples/payments", "./test/e2e/load/internal/crasher"}, Fast: true}

func TestMain(m *testing.M) { os.Exit(labtest.Run(m, &programs)) }
