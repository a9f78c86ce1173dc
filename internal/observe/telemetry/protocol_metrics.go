package telemetry

import (
	"time"

	"github.com/prometheus/client_golang/prometheus"
)

// Metrics holds the core metrics of leases, rejected writes and unknown operations, which every
// process exports. Their names are fixed, and lack the prefix leasehold_.
type Metrics struct {
	acquired  *prometheus.CounterVec
	renewed   *prometheus.CounterVec
	rejected  *prometheus.CounterVec
	lockWait  prometheus.Histogram
	unknown   *prometheus.CounterVec
	takenOver prometheus.Histogram
	tools     map[string]bool
}

// OtherTool is the label for tools that this process has not configured. A workflow can invent any
// tool name, so names from the database must not become labels.
const OtherTool = "other"

// NewMetrics registers the core metrics. The series of each known outcome and reason starts at zero, so that a first
// occurrence shows as an increase.
func NewMetrics(r prometheus.Registerer, toolNames ...string) *Metrics {
	m := &Metrics{
		acquired: counters(r, "lease_acquire_total",
			"Lease acquisition attempts, by outcome. busy: the lease is held or its row is locked. missing: the run "+
				"has ended. error: the database call failed.", "outcome"),
		renewed: counters(r, "lease_renew_total",
			"Lease renewals, by outcome. lost: the lease expired or was taken over. unknown: no response in time; "+
				"check the database and network.", "outcome"),
		rejected: counters(r, "protected_write_rejected_total",
			"Run writes rejected by the database, by reason. lease_lost: fencing stopped a stale worker. "+
				"intent_mismatch and invalid indicate workflow bugs.", "reason"),
		lockWait: histogram(r, "lease_row_lock_wait_seconds",
			"Time spent waiting for a lease's row lock. High values mean that a long transaction is delaying renewals and takeovers.", lockBuckets()),
		unknown: counters(r, "tool_operation_unknown_total",
			"Operations that became unknown because there was no conclusive response. tool=other covers tools not "+
				"configured in this process.", "tool"),
		takenOver: histogram(r, "workflow_takeover_duration_seconds",
			"Time from a lease's expiry to the next owner's first write. Add the lease TTL for the total delay after a worker crash.", spanBuckets()),
		tools: make(map[string]bool, len(toolNames)),
	}
	for _, name := range toolNames {
		m.tools[name] = true
	}
	start(m.acquired, "success", "busy", "missing", "exhausted", "error")
	start(m.renewed, "success", "lost", "unknown")
	start(m.rejected, "lease_lost", "conflict", "terminal", "not_running", "intent_mismatch",
		"open_operations", "invalid", "gate_closed")
	start(m.unknown, append(toolNames, OtherTool)...)
	return m
}

// LeaseAcquired counts an attempt to take a lease.
func (m *Metrics) LeaseAcquired(outcome string) { m.acquired.WithLabelValues(outcome).Inc() }

// LeaseRenewed counts a renewal.
func (m *Metrics) LeaseRenewed(outcome string) { m.renewed.WithLabelValues(outcome).Inc() }

// WriteRejected counts a write to a run that the database has rejected, for example because the worker had lost the lease.
func (m *Metrics) WriteRejected(reason string) { m.rejected.WithLabelValues(reason).Inc() }

// LockWait observes a wait for a lease's row lock.
func (m *Metrics) LockWait(d time.Duration) { m.lockWait.Observe(d.Seconds()) }

// BecameUnknown counts an operation that became unknown. A tool that the
// process was not started with is counted as OtherTool.
func (m *Metrics) BecameUnknown(tool string) {
	if !m.tools[tool] {
		tool = OtherTool
	}
	m.unknown.WithLabelValues(tool).Inc()
}

// TakenOver observes one takeover.
func (m *Metrics) TakenOver(d time.Duration, trace string) { observe(m.takenOver, d, trace) }
