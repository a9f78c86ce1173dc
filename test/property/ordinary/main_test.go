//go:build suite

package ordinary_test

import (
	"cmp"
	"fmt"
	"os"
	"strconv"
	"testing"
	"time"

	"github.com/leasehold/leasehold/test/lab"
	"github.com/leasehold/leasehold/test/lab/labtest"
)

// binVariable names a folder with another build of leasehold, which is tested with its own schema.
const binVariable = "LEASEHOLD_TEST_BIN"

var programs = &lab.Programs{Dir: os.Getenv(binVariable), Prebuilt: os.Getenv(binVariable) != "", Fast: true}

func TestMain(m *testing.M) { os.Exit(labtest.Run(m, programs)) }

func TestGeneratedDays(t *testing.T) {
	t.Parallel()
	duration, err := time.ParseDuration(cmp.Or(os.Getenv("DURATION"), "0s"))
	if err != nil {
		t.Fatalf("DURATION: %v", err)
	}
	began := time.Now()
	for seed := firstSeed(t, duration); ; seed++ {
		passed := t.Run(fmt.Sprint("seed ", seed), func(t *testing.T) { report(t, runDay(t, seed)) })
		if !passed || time.Since(began) >= duration {
			return
		}
	}
}

func firstSeed(t *testing.T, duration time.Duration) uint64 {
	if os.Getenv("SEED") == "" && duration > 0 {
		return uint64(time.Now().UnixMilli())
	}
	seed, err := strconv.ParseUint(cmp.Or(os.Getenv("SEED"), "1"), 10, 64)
	if err != nil {
		t.Fatalf("SEED: %v", err)
	}
	return seed
}
