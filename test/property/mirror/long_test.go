//go:build ci && release

package mirror_test

import (
	"testing"
	"time"
)

func TestEndlessCopiesStopWhenToldForMinutes(t *testing.T) {
	t.Parallel()
	runTrial(t, 4*time.Minute)
}
