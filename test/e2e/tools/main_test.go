//go:build release

package tools_test

import (
	"os"
	"testing"

	"github.com/leasehold/leasehold/test/lab"
	"github.com/leasehold/leasehold/test/lab/labtest"
)

var programs = lab.Programs{Extra: []string{"./examples/customadapter", "./examples/customadapter/desk"}}

func TestMain(m *testing.M) { os.Exit(labtest.Run(m, &programs)) }
