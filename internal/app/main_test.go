package app

import (
	"os"
	"testing"

	"github.com/leasehold/leasehold/internal/config"
	"github.com/leasehold/leasehold/internal/testutil/pgtest"
)

// asProcess makes the test binary run the named role, so that tests can send signals to a real
// process.
const asProcess = "LEASEHOLD_TEST_PROCESS"

func TestMain(m *testing.M) {
	if name := os.Getenv(asProcess); name != "" {
		os.Exit(Main(stock(config.Role(name))))
	}
	if os.Getenv(asServer) != "" {
		serveMCP()
		return
	}
	pgtest.Main(m)
}
