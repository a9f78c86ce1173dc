package console

import (
	"strings"
	"testing"
)

func TestAxesEndAtARoundNumber(t *testing.T) {
	t.Parallel()
	for highest, want := range map[float64]string{0: "2 1 0", 0.3: "2 1 0", 7: "8 4 0", 20: "20 10 0", 21: "40 20 0", 950: "1000 500 0"} {
		if a, top := newAxes(highest, ""); strings.Join(a.Y, " ") != want || top < highest {
			t.Errorf("axes for %v = %v up to %v, want %s", highest, a.Y, top, want)
		}
	}
}
