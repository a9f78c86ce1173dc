package protocol

import (
	"fmt"
	"math"
	"strings"
	"time"
)

// ParseDuration parses what [time.ParseDuration] parses, and also a leading
// number of days, as in "7d", "1.5d" or "2d12h". A day is always 24 hours.
func ParseDuration(text string) (time.Duration, error) {
	d, ok := parseDuration(text)
	if !ok {
		return 0, fmt.Errorf("%q is not a duration: use a number and a unit (ms, s, m, h or d), such as 30s or 7d, up to 292 years", text)
	}
	return d, nil
}

func parseDuration(text string) (time.Duration, bool) {
	days, rest, found := strings.Cut(text, "d")
	if !found {
		d, err := time.ParseDuration(text)
		return d, err == nil
	}
	if strings.Trim(days, "+-.0123456789") != "" {
		return 0, false
	}
	hours, err := time.ParseDuration(days + "h")
	if err != nil {
		return 0, false
	}
	// The prefix makes an empty rest valid and a second sign invalid.
	tail, err := time.ParseDuration("0s" + rest)
	if err != nil || hours.Abs() > (math.MaxInt64-tail)/24 {
		return 0, false
	}
	if strings.HasPrefix(days, "-") {
		tail = -tail
	}
	return hours*24 + tail, true
}
