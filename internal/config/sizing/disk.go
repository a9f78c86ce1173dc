package sizing

import (
	"errors"
	"fmt"
	"time"
)

// History is the input of [EstimateDisk].
type History struct {
	// RunsPerSecond is the mean rate of new runs.
	RunsPerSecond float64
	// Calls is the mean number of tool calls of a run.
	Calls float64
	// PayloadBytes is the mean size of a call's request and response together.
	PayloadBytes int
	// Copies is how often a run stores that payload again, apart from its operation.
	Copies int
	// ArchiveAfter and PurgeAfter count from the end of a task, and ForgetAfter from its purge. Zero means never.
	ArchiveAfter, PurgeAfter, ForgetAfter time.Duration
}

// planCopies is History.Copies for the built-in workflow "plan", which copies each response into its result and its last journal
// entry. It copies a request only once, in its input. The estimate ignores that difference, because requests are usually smaller.
const planCopies = 2

// DefaultHistory returns plans with the calls of the storage benchmark, without a rate or any retention.
func DefaultHistory() History { return History{Calls: 5, PayloadBytes: 400, Copies: planCopies} }

// Disk is the result of [EstimateDisk]. It covers tables and indexes, but not WAL or backups.
type Disk struct {
	LiveRun     int64 `json:"live_run_bytes"`
	ArchivedRun int64 `json:"archived_run_bytes"`
	// Bytes is the size of the data that has an age limit, once that limit is reached.
	Bytes float64 `json:"bytes"`
	// Growth is the daily growth of the data that has no age limit.
	Growth float64 `json:"growth_bytes_per_day"`
}

// runCost is the disk space of a run in one set of tables.
type runCost struct {
	run, call, payloadByte float64
}

func (c runCost) of(h History) int64 {
	return int64(c.run + h.Calls*(c.call+c.payloadByte*float64(h.PayloadBytes)*float64(1+h.Copies)))
}

// TestDiskEstimateMatchesMeasurement in the bench module compares these costs with a database.
func liveCost() runCost     { return runCost{run: 1600, call: 1950, payloadByte: 1.2} }
func archivedCost() runCost { return runCost{run: 1550, call: 1700, payloadByte: 1.2} }

// purgedTaskBytes is the size of the row that a purged task leaves, with its index entries.
const purgedTaskBytes = 300

// EstimateDisk estimates the size of the database. The error names the fields that are out of range.
func EstimateDisk(h History) (Disk, error) {
	if err := h.check(); err != nil {
		return Disk{}, err
	}
	d := Disk{LiveRun: liveCost().of(h), ArchivedRun: archivedCost().of(h)}
	// A run shrinks in stages: live, archived, purged, forgotten. Add up the space of each stage that has a configured
	// end.
	size, since := d.LiveRun, time.Duration(0)
	if h.ForgetAfter > 0 {
		h.ForgetAfter += h.PurgeAfter
	}
	for _, next := range []struct {
		age  time.Duration
		size int64
	}{{h.ArchiveAfter, d.ArchivedRun}, {h.PurgeAfter, purgedTaskBytes}, {h.ForgetAfter, 0}} {
		if next.age > 0 {
			d.Bytes += h.RunsPerSecond * (next.age - since).Seconds() * float64(size)
			size, since = next.size, next.age
		}
	}
	d.Growth = h.RunsPerSecond * (24 * time.Hour).Seconds() * float64(size)
	return d, nil
}

func (h History) check() error {
	var errs []error
	if !(h.RunsPerSecond >= 0 && h.RunsPerSecond <= 1_000_000) {
		errs = append(errs, fmt.Errorf("runs-per-second must be 0 to 1000000, got %g", h.RunsPerSecond))
	}
	if !(h.Calls >= 0 && h.Calls <= 1_000_000) {
		errs = append(errs, fmt.Errorf("calls must be 0 to 1000000, got %g", h.Calls))
	}
	if h.PayloadBytes < 0 || h.PayloadBytes > 1<<30 {
		errs = append(errs, fmt.Errorf("payload-bytes must be 0 to %d, got %d", 1<<30, h.PayloadBytes))
	}
	if h.ArchiveAfter < 0 {
		errs = append(errs, fmt.Errorf("archive-after must be at least 0, got %s", h.ArchiveAfter))
	}
	if h.PurgeAfter != 0 && h.PurgeAfter < max(h.ArchiveAfter, 0) {
		errs = append(errs, fmt.Errorf("purge-after must be 0 or at least archive-after, got %s", h.PurgeAfter))
	}
	if h.ForgetAfter < 0 || h.ForgetAfter > 0 && h.PurgeAfter == 0 {
		errs = append(errs, fmt.Errorf("forget-after must be 0, or positive together with purge-after, got %s", h.ForgetAfter))
	}
	return errors.Join(errs...)
}
