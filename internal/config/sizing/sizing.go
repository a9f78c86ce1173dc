package sizing

import (
	"encoding/json"
	"errors"
	"fmt"
	"math"
	"time"

	"github.com/leasehold/leasehold/internal/loops"
)

// Load is the input of [Compute]. Durations are wall-clock times.
type Load struct {
	// DatabaseP99 is the 99th percentile latency of a worker's write to a run, network and commit included.
	DatabaseP99 time.Duration
	// Pause is the longest stall of a live worker, such as from garbage collection, CPU throttling
	// or VM migration.
	Pause time.Duration
	// Takeover is the longest acceptable time from a worker's death until another continues its
	// runs.
	Takeover time.Duration
	// Missed is the number of consecutive renewals that may fail, in addition to the pause, before
	// a healthy worker abandons its runs.
	Missed int
	// Runs is the number of concurrently executing runs, excluding parked ones.
	Runs int
	// Slots is the number of concurrent runs per worker.
	Slots int
	// Operations is the peak number of tool calls per second.
	Operations float64
	// ToolLatency is the mean duration of a tool call, and ToolTimeout the longest
	// timeout of any tool.
	ToolLatency, ToolTimeout time.Duration
	// InFlight is the maximum number of concurrent calls per dispatcher.
	InFlight int
	// Connections is the size of each process's connection pool.
	Connections int
}

// Default is the load that the default configuration is meant for.
func Default() Load {
	return Load{
		DatabaseP99: 20 * time.Millisecond, Pause: 10 * time.Second, Takeover: 35 * time.Second, Missed: 1,
		Runs: 1000, Slots: 100,
		Operations: 50, ToolLatency: time.Second, ToolTimeout: 30 * time.Second, InFlight: 500,
		Connections: 10,
	}
}

// Plan is the result of [Compute].
type Plan struct {
	Settings Settings `json:"settings"`

	Workers     int `json:"workers"`
	Dispatchers int `json:"dispatchers"`
	Reconcilers int `json:"reconcilers"`
	// Connections is the total number of connections that the database must allow.
	Connections int `json:"connections"`
	// SessionMemory is the bytes that those connections take on the database server, beside its shared buffers.
	SessionMemory int64 `json:"session_memory_bytes"`
	// InFlight is the mean number of concurrent tool calls at peak load.
	InFlight float64 `json:"calls_in_flight"`
	// Renewals is the maximum number of lease renewals per second. Busy runs need fewer, because a
	// write also renews the lease.
	Renewals float64 `json:"renewals_per_second"`
	// RenewalBytes is the WAL that renewals write per second.
	RenewalBytes float64 `json:"renewal_wal_bytes_per_second"`
	// Disk is not set by [Compute]. See [EstimateDisk].
	Disk *Disk `json:"disk,omitempty"`
}

// Settings holds configuration values. The configuration reference describes them.
type Settings struct {
	LeaseTTL, HeartbeatInterval, HeartbeatTimeout, TrustMargin time.Duration
	SendMargin                                                 time.Duration
	// ClaimTTL and DrainTimeout apply to both the dispatcher and the reconciler.
	ClaimTTL, DrainTimeout time.Duration
}

// MarshalJSON encodes the settings with the keys and value format of the configuration file.
func (s Settings) MarshalJSON() ([]byte, error) {
	values := make(map[string]string)
	for _, x := range s.List() {
		values[x.Key] = x.Value.String()
	}
	return json.Marshal(values)
}

// Setting is one key of the configuration and its value.
type Setting struct {
	Key   string
	Value time.Duration
	Why   string
}

// List returns the settings in the order of the configuration reference.
func (s Settings) List() []Setting {
	return []Setting{
		{"worker.lease_ttl", s.LeaseTTL, "takeover, less the time to notice and to take up"},
		{"worker.heartbeat_interval", s.HeartbeatInterval, "what pause, missed renewals and margins leave of it"},
		{"worker.heartbeat_timeout", s.HeartbeatTimeout, "ten times the database's p99, or more with over 1500 slots"},
		{"worker.trust_margin", s.TrustMargin, "ten times the database's p99, at least 500ms"},
		{"dispatcher.claim_ttl", s.ClaimTTL, "the longest tool timeout up to 1m, and the margin twice"},
		{"dispatcher.send_margin", s.SendMargin, "time to store the answer under its claim"},
		{"dispatcher.drain_timeout", s.DrainTimeout, "the longest tool timeout up to 1m, and the margin"},
		{"reconciler.claim_ttl", s.ClaimTTL, "as the dispatcher's"},
		{"reconciler.drain_timeout", s.DrainTimeout, "as the dispatcher's"},
	}
}

const (
	// sweep is the reconciler's default interval between scans for expired leases.
	sweep = 2 * time.Second
	// renewalBytes is the most WAL that one batched renewal writes.
	renewalBytes = 130
	// ExtraConns counts a process's connections outside its pool: one for lease renewals, one for Store.ConfirmLease and two
	// for LISTEN. The second LISTEN connection is open only while it replaces the first.
	ExtraConns = 4
	// SessionBytes is the server's memory for a connection that has compiled the SQL functions of its role.
	SessionBytes = 12 << 20
	// manyWorkers is the maximum of the shipped autoscaler.
	manyWorkers = 20
	maxSlots    = 10_000
	// timeoutFactor is a call's timeout as a multiple of the p99. The call may wait for a
	// connection and be retried.
	timeoutFactor = 10
)

// Compute derives a plan. The error names the field that is out of range, or the conflicting
// requirements.
func Compute(l Load) (Plan, error) {
	if err := l.check(); err != nil {
		return Plan{}, err
	}
	s, err := leases(l)
	if err != nil {
		return Plan{}, err
	}
	claims(l, &s)
	p := Plan{Settings: s, Reconcilers: 2}
	// Add a spare, so that losing one worker leaves enough capacity.
	p.Workers = ceil(float64(l.Runs)/float64(l.Slots)) + 1
	p.InFlight = l.Operations * l.ToolLatency.Seconds() // Little's law
	// Allow for twice the mean, so that a slow minute does not build a backlog.
	p.Dispatchers = max(1, ceil(2*p.InFlight/float64(l.InFlight))) + 1
	p.Connections = (p.Workers + p.Dispatchers + p.Reconcilers) * (l.Connections + ExtraConns)
	p.SessionMemory = int64(p.Connections) * SessionBytes
	p.Renewals = float64(l.Runs) / s.HeartbeatInterval.Seconds()
	p.RenewalBytes = p.Renewals * renewalBytes
	return p, nil
}

// WithLargerWorkers returns l with enough slots per worker for three workers to hold its runs, up to maxSlots. It
// returns false if l already needs at most manyWorkers workers, or already has maxSlots.
func (l Load) WithLargerWorkers() (Load, bool) {
	better := l.Runs > manyWorkers*l.Slots && l.Slots < maxSlots
	l.Slots = min(100*ceil(float64(l.Runs)/3/100), maxSlots)
	return l, better
}

// leases computes the worker's timing. A lease must survive this worst case: after a successful renewal, l.Missed
// renewals fail, the process then pauses for l.Pause, and the next renewal takes its full timeout.
func leases(l Load) (Settings, error) {
	var s Settings
	// A heartbeat may wait for two rounds of its worker's renewals, which are made one batch at a time.
	calls := max(timeoutFactor, 2*ceil(float64(l.Slots)/loops.RenewBatch))
	s.HeartbeatTimeout = up(max(time.Duration(calls)*l.DatabaseP99, 100*time.Millisecond))
	s.TrustMargin = up(max(timeoutFactor*l.DatabaseP99, 500*time.Millisecond))
	// found is the time from a dead worker's lease expiry to the run's next write. A sweep must find the expired lease, and
	// another worker must then acquire the run, read it and write.
	found := sweep + 4*l.DatabaseP99
	renewals := time.Duration(l.Missed + 1)
	room := func(ttl time.Duration) time.Duration {
		return (ttl - l.Pause - s.HeartbeatTimeout - s.TrustMargin) / renewals
	}
	least := 2 * s.HeartbeatTimeout // a renewal must time out well before the next is due
	s.LeaseTTL = down(l.Takeover - found)
	// Even without a pause or a missed renewal, a renewal must end strictly before the worker stops trusting its lease.
	timely := s.LeaseTTL - s.HeartbeatTimeout - s.TrustMargin - time.Nanosecond
	s.HeartbeatInterval = down(min(room(s.LeaseTTL), timely, s.LeaseTTL/3, 10*time.Second))
	if s.HeartbeatInterval < least {
		ttl := max(l.Pause+s.HeartbeatTimeout+s.TrustMargin+renewals*least, 3*least)
		return s, fmt.Errorf(
			"takeover: a pause of %s and %d missed renewals at a database p99 of %s need at least %s, got %s",
			l.Pause, l.Missed, l.DatabaseP99, up(ttl+found+renewals*step), l.Takeover)
	}
	return s, nil
}

// claims computes the dispatcher's timing. A request must finish, and its response be stored,
// before its claim expires.
func claims(l Load, s *Settings) {
	s.SendMargin = up(max(2*timeoutFactor*l.DatabaseP99, time.Second))
	// A slower tool gets longer claims by itself. A longer claim_ttl would delay the recovery of all the others.
	usual := min(l.ToolTimeout, time.Minute)
	s.ClaimTTL = up(usual + 2*s.SendMargin)
	s.DrainTimeout = up(usual + s.SendMargin)
}

func (l Load) check() error {
	var errs []error
	refuse := func(bad bool, format string, args ...any) {
		if bad {
			errs = append(errs, fmt.Errorf(format, args...))
		}
	}
	refuse(l.DatabaseP99 <= 0 || l.DatabaseP99 > 10*time.Second, "database-p99 must be more than 0 and at most 10s, got %s", l.DatabaseP99)
	refuse(l.Pause < 0 || l.Pause > 30*time.Minute, "pause must be 0 to 30m, got %s", l.Pause)
	refuse(l.Takeover <= 0 || l.Takeover > time.Hour, "takeover must be more than 0 and at most 1h, got %s", l.Takeover)
	refuse(l.Missed < 0 || l.Missed > 10, "missed must be 0 to 10, got %d", l.Missed)
	refuse(l.Runs < 1 || l.Runs > 10_000_000, "runs must be 1 to 10000000, got %d", l.Runs)
	refuse(l.Slots < 1 || l.Slots > maxSlots, "slots must be 1 to 10000, got %d", l.Slots)
	refuse(!(l.Operations >= 0 && l.Operations <= 1_000_000), "operations must be 0 to 1000000 a second, got %g", l.Operations)
	refuse(l.ToolLatency <= 0 || l.ToolLatency > 30*time.Minute, "tool-latency must be more than 0 and at most 30m, got %s", l.ToolLatency)
	refuse(l.ToolTimeout < l.ToolLatency || l.ToolTimeout > 30*time.Minute, "tool-timeout must be at least tool-latency and at most 30m, got %s", l.ToolTimeout)
	refuse(l.InFlight < 1 || l.InFlight > 10_000, "in-flight must be 1 to 10000, got %d", l.InFlight)
	refuse(l.Connections < 2 || l.Connections > 1000, "connections must be 2 to 1000, got %d", l.Connections)
	return errors.Join(errs...)
}

const step = 100 * time.Millisecond

func up(d time.Duration) time.Duration   { return (d + step - 1).Truncate(step) }
func down(d time.Duration) time.Duration { return d.Truncate(step) }
func ceil(f float64) int                 { return int(math.Ceil(f)) }
