// Package durations does arithmetic that stops at the limits of a time.Duration.
//
// Users write "forever" as math.MaxInt64, or as the time until the year 9999. A result that wrapped around would be negative, and
// end their wait at once.
package durations

import (
	"math"
	"time"
)

// Longest is about 292 years.
const Longest time.Duration = math.MaxInt64

// Sum adds durations from left to right.
func Sum(terms ...time.Duration) (sum time.Duration) {
	for _, d := range terms {
		switch {
		case d > 0 && sum > Longest-d:
			sum = Longest
		case d < 0 && sum < -Longest-d:
			sum = -Longest
		default:
			sum += d
		}
	}
	return sum
}

// Times returns n times unit, which must not be negative.
func Times(n int64, unit time.Duration) time.Duration {
	switch {
	case unit > 0 && n > int64(Longest/unit):
		return Longest
	case unit > 0 && n < -int64(Longest/unit):
		return -Longest
	}
	return time.Duration(n) * unit
}
