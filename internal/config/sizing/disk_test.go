package sizing_test

import (
	"math"
	"strings"
	"testing"
	"time"

	"github.com/leasehold/leasehold/internal/config/sizing"
)

const day = 24 * time.Hour

func TestDiskEstimateCountsEachAgeOnce(t *testing.T) {
	t.Parallel()
	one, err := sizing.EstimateDisk(sizing.DefaultHistory())
	if err != nil {
		t.Fatal(err)
	}
	live, archived, purged := float64(one.LiveRun), float64(one.ArchivedRun), 300.0
	for _, tc := range []struct {
		name                   string
		archive, purge, forget time.Duration
		// These are multiplied by the runs of one day.
		bytes, growth float64
	}{
		{"no retention", 0, 0, 0, 0, live},
		{"archive", 7 * day, 0, 0, 7 * live, archived},
		{"purge without archive", 0, 30 * day, 0, 30 * live, purged},
		{"archive and purge", 7 * day, 30 * day, 0, 7*live + 23*archived, purged},
		{"all ages", 7 * day, 30 * day, 70 * day, 7*live + 23*archived + 70*purged, 0},
	} {
		h := sizing.DefaultHistory()
		h.RunsPerSecond, h.ArchiveAfter, h.PurgeAfter, h.ForgetAfter = 2, tc.archive, tc.purge, tc.forget
		const daily = 2 * 86_400
		if d, err := sizing.EstimateDisk(h); err != nil || d.Bytes != daily*tc.bytes || d.Growth != daily*tc.growth {
			t.Errorf("%s: %+v, %v; want %g bytes and a growth of %g", tc.name, d, err, daily*tc.bytes, daily*tc.growth)
		}
	}
}

func TestDiskEstimateNamesTheValueThatIsOutOfRange(t *testing.T) {
	t.Parallel()
	for _, tc := range []struct {
		name    string
		history sizing.History
	}{
		{"runs-per-second", sizing.History{RunsPerSecond: math.NaN()}},
		{"calls", sizing.History{Calls: -1}},
		{"payload-bytes", sizing.History{PayloadBytes: -1}},
		{"archive-after", sizing.History{ArchiveAfter: -day}},
		{"purge-after", sizing.History{PurgeAfter: -day}},
		{"purge-after", sizing.History{ArchiveAfter: 2 * day, PurgeAfter: day}},
		{"forget-after", sizing.History{ForgetAfter: day}},
		{"forget-after", sizing.History{PurgeAfter: 2 * day, ForgetAfter: -day}},
	} {
		if _, err := sizing.EstimateDisk(tc.history); err == nil || !strings.HasPrefix(err.Error(), tc.name+" must be") {
			t.Errorf("%+v: got %v, want an error about %s", tc.history, err, tc.name)
		}
	}
}
