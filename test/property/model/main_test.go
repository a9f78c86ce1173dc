//go:build release

package model_test

import (
	"cmp"
	"flag"
	"fmt"
	"os"
	"testing"

	"github.com/leasehold/leasehold/internal/testutil/pgtest"
)

func TestMain(m *testing.M) {
	// Sequences must be long for a run to park and be retried. Flags on the command line are
	// parsed later, and override these.
	for name, value := range map[string]string{
		"rapid.checks": cmp.Or(os.Getenv("LEASEHOLD_TEST_MODEL_RUNS"), "40"),
		"rapid.steps":  "100",
	} {
		if err := flag.Set(name, value); err != nil {
			fmt.Fprintln(os.Stderr, "set", name, "to", value, ":", err)
			os.Exit(2)
		}
	}
	pgtest.Main(m)
}
