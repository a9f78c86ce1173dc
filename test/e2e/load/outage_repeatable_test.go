//go:build release

package load_test

import (
	"net/http"
	"testing"
	"time"

	"github.com/leasehold/leasehold/test/e2e/internal/resendtest"
)

func TestThousandRepeatableCallsWaitOutTenMinutesWithoutAnOperator(t *testing.T) {
	t.Parallel()
	for _, status := range []int{http.StatusServiceUnavailable, http.StatusTooManyRequests} {
		t.Run(http.StatusText(status), func(t *testing.T) {
			t.Parallel()
			resendtest.CheckOutage(t, &programs, 1000, 10*time.Minute, status)
		})
	}
}
