// Package retryafter reads the delay that an HTTP server asks for.
package retryafter

import (
	"net/http"
	"strconv"
	"time"
)

// MaxDelay bounds what a server may ask for: one wrong header must not park
// an operation for good.
const MaxDelay = 24 * time.Hour

// Read reads Retry-After, in seconds or as a date, which is relative to the
// server's own clock where it sent the time.
func Read(h http.Header, now time.Time) time.Duration {
	value := h.Get("Retry-After")
	if seconds, err := strconv.ParseInt(value, 10, 64); err == nil {
		return time.Duration(min(max(seconds, 0), int64(MaxDelay/time.Second))) * time.Second
	}
	until, err := http.ParseTime(value)
	if err != nil {
		return 0
	}
	if sent, err := http.ParseTime(h.Get("Date")); err == nil {
		now = sent
	}
	return min(max(until.Sub(now), 0), MaxDelay)
}
