//go:build ci

package docs_test

import (
	"os"
	"testing"

	"github.com/leasehold/leasehold/test/lab"
	"github.com/leasehold/leasehold/test/lab/labtest"
)

var programs = lab.Programs{Extra: []string{"./examples/payments", "./test/docs/internal/guideapp"}}

func TestMain(m *testing.M) { os.Exit(labtest.Run(m, &programs)) }
