package worker_test

import (
	"testing"

	"github.com/leasehold/leasehold/internal/testutil/pgtest"
)

func TestMain(m *testing.M) { pgtest.Main(m) }
