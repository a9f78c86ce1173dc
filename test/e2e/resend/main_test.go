//go:build ci

package resend_test

import (
	"os"
	"testing"

	"github.com/leasehold/leasehold/test/lab"
	"github.com/leasehold/leasehold/test/lab/labtest"
)

var programs = lab.Programs{Fast: true}

func TestMain(m *testing.M) { os.Exit(labtest.Run(m, &programs)) }
