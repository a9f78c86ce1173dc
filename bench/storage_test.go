//go:build release

package main

import (
	"math"
	"testing"

	"github.com/leasehold/leasehold/internal/config/sizing"
)

func TestDiskEstimateMatchesMeasurement(t *testing.T) {
	t.Parallel()
	s, err := startServer(t.Context(), "", map[string]string{"fsync": "off"})
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = s.stop() }()
	for _, load := range []storageLoad{
		{runs: 400},
		{runs: 150, calls: 5, payload: 200},
		{runs: 150, calls: 2, payload: 600},
	} {
		d, err := s.migrated(t.Context())
		if err != nil {
			t.Fatal(err)
		}
		got, err := load.measure(t.Context(), d)
		d.close()
		if err != nil {
			t.Fatal(err)
		}
		estimate, err := sizing.EstimateDisk(sizing.History{Calls: float64(load.calls), PayloadBytes: 2 * load.payload})
		if err != nil {
			t.Fatal(err)
		}
		compare := func(name string, measured relationSizes, estimated int64) {
			t.Logf("%+v, %s: estimated %d, measured %s", load, name, estimated, measured)
			if math.Abs(float64(estimated)/measured.total()-1) > 0.2 {
				t.Errorf("%+v, %s: the costs in internal/config/sizing/disk.go are more than 20 %% off", load, name)
			}
		}
		compare("live", got.live, estimate.LiveRun)
		compare("archived", got.archived, estimate.ArchivedRun)
	}
}
