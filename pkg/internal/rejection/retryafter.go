package rejection

import (
	"net/http"
	"strconv"
	"time"
)

// MaxRetryAfter limits the delay, so that one wrong header cannot stall an operation forever.
const MaxRetryAfter = 24 * time.Hour

// RetryAfter returns the delay in Retry-After, which is a number of seconds or a date. A date is relative
// to the response's Date header, or to now if there is none.
func RetryAfter(h http.Header, now time.Time) time.Duration {
	value := h.Get("Retry-After")
	if seconds, err := strconv.ParseInt(value, 10, 64); err == nil {
		return time.Duration(min(max(seconds, 0), int64(MaxRetryAfter/time.Second))) * time.Second
	}
	until, err := http.ParseTime(value)
	if err != nil {
		return 0
	}
	if sent, err := http.ParseTime(h.Get("Date")); err == nil {
		now = sent
	}
	return min(max(until.Sub(now), 0), MaxRetryAfter)
}
