package durations_test

import (
	"math"
	"testing"
	"time"

	"github.com/leasehold/leasehold/internal/durations"
)

func TestArithmeticStopsAtTheLimits(t *testing.T) {
	t.Parallel()
	const longest = durations.Longest
	for name, c := range map[string]struct{ got, want time.Duration }{
		"sum":              {durations.Sum(3, -1, 5), 7},
		"sum above":        {durations.Sum(longest, time.Millisecond), longest},
		"sum below":        {durations.Sum(-longest, -time.Hour), -longest},
		"sum of opposites": {durations.Sum(longest, math.MinInt64), -1},
		"product":          {durations.Times(-3, time.Second), -3 * time.Second},
		"product of zero":  {durations.Times(math.MaxInt64, 0), 0},
		"product above":    {durations.Times(100, longest/99), longest},
		"product below":    {durations.Times(math.MinInt64, time.Millisecond), -longest},
	} {
		if c.got != c.want {
			t.Errorf("%s: got %d, want %d", name, c.got, c.want)
		}
	}
}
