package telemetry

import (
	"time"

	"github.com/prometheus/client_golang/prometheus"
)

// Reconciler has the metrics of a reconciler, and those of the ledger itself,
// which only reconcilers export: every one of them measures the same ledger, so
// take the maximum over them and not the sum.
type Reconciler struct {
	Intake
	Writer

	calls      *prometheus.HistogramVec
	refused    *prometheus.CounterVec
	resolved   *prometheus.CounterVec
	age        prometheus.Histogram
	putBack    *prometheus.CounterVec
	expired    prometheus.Counter
	requeued   prometheus.Histogram
	terminated prometheus.Counter
	steps      *prometheus.CounterVec
	clamped    prometheus.Counter
	tasks      prometheus.Counter
	rows       prometheus.Counter

	oldestUnknown  prometheus.Gauge
	oldestPrepared prometheus.Gauge
	unknown        *prometheus.GaugeVec
	prepared       *prometheus.GaugeVec
	queued         prometheus.Gauge
	oldestQueued   prometheus.Gauge
	person         prometheus.Gauge
	approval       prometheus.Gauge
	oldestApproval prometheus.Gauge
	contradictions prometheus.Gauge
	blocked        prometheus.Gauge
	locked         prometheus.Gauge
	pausedQueues   *prometheus.GaugeVec
	pausedTools    *prometheus.GaugeVec
	measured       prometheus.Gauge
}

// NewReconciler registers the metrics of a reconciler with these tools.
func NewReconciler(r prometheus.Registerer, toolNames ...string) *Reconciler {
	c := &Reconciler{
		Intake: newIntake(r),
		Writer: newWriter(r),
		calls: histograms(r, prefix+"reconcile_call_duration_seconds",
			"What asking a tool about an operation in doubt (call=query), sending it again (call=resend) or asking for it to be given up (call=cancel) came to.", callBuckets(), "tool", "call", "outcome"),
		refused: counters(r, prefix+"reconcile_resend_refused_total",
			"Re-sends that the database did not allow: the run had ended, the tool's retention was over, or a sender could still be alive.", "tool"),
		resolved: counters(r, prefix+"reconcile_resolved_total",
			"Doubts that ended in a fact, by what it was and what proved it.", "tool", "status", "by"),
		age: histogram(r, prefix+"reconcile_resolved_age_seconds",
			"How old doubts were when they ended: how long a lost answer holds a run up.", spanBuckets()),
		putBack: counters(r, prefix+"reconcile_put_back_total",
			"Attempts to end a doubt that left it one. next=person: no attempt will follow until somebody decides.", "tool", "next"),
		expired: counter(r, prefix+"claims_expired_total",
			"Claims that ran out without a result: a dispatcher was lost or frozen in the middle of a call."),
		requeued: histogram(r, prefix+"lease_requeue_delay_seconds",
			"Runs put back into the queue because their lease had run out, and how long after that. Its count is lost workers times their runs.", spanBuckets()),
		terminated: counter(r, prefix+"stuck_clients_terminated_total",
			"Database connections ended because their client was silent while it held locks: a process was frozen in the middle of a write."),
		steps: counters(r, prefix+"database_clock_steps_total",
			"Times that the database's clock was set, by direction, as this reconciler saw it by its own clock. forward: leases and claims ended early, runs were taken over. back: they last longer than meant. Either way: have it slewed.", "direction"),
		clamped: counter(r, prefix+"leases_clamped_total",
			"Leases that were shortened because the database's clock, set back since, would have had them last longer than they were given for."),
		tasks: counter(r, prefix+"archived_tasks_total",
			"Tasks moved into the archive. Standing still while runs end and retention.rules is set: look at what is kept, with leasehold archive show."),
		rows: counter(r, prefix+"archived_rows_total",
			"Rows moved into the archive: what the live tables were relieved of."),
		oldestUnknown: gauge(r, "tool_operation_unknown_oldest_age_seconds",
			"Age of the oldest operation in doubt, 0 if there is none. Growing beyond the back-off: it does not converge, and some run waits for it."),
		oldestPrepared: gauge(r, prefix+"operations_prepared_oldest_age_seconds",
			"Age of the oldest operation that waits to be sent. Growing: no dispatcher has that tool, or has a free slot for it."),
		unknown: gauges(r, prefix+"operations_unknown",
			"Operations in doubt now, by tool. tool=other: this process does not have the tool and leaves them alone.", "tool"),
		prepared: gauges(r, prefix+"operations_prepared",
			"Operations that wait to be sent now, by tool.", "tool"),
		queued: gauge(r, prefix+"runs_queued",
			"Runs that a worker may take now, counted up to 10,000. Growing: too few slots, or no worker has the workflow or the queue of some."),
		oldestQueued: gauge(r, prefix+"runs_queued_oldest_age_seconds",
			"How long the oldest run has waited for a worker, 0 if none waits. This is what users feel; growing while slots are free means a workflow or queue that no worker takes."),
		person: gauge(r, prefix+"operations_needing_a_person",
			"Operations in doubt that nothing automatic may end. Each is a decision somebody owes a run."),
		approval: gauge(r, prefix+"operations_needing_approval",
			"Operations that are not sent before a person approves them, counted up to 10,000. They are not among the prepared ones."),
		oldestApproval: gauge(r, prefix+"operations_needing_approval_oldest_age_seconds",
			"Age of the oldest operation that waits for approval, 0 if there is none. Growing: nobody looks, and its run waits."),
		blocked: gauge(r, prefix+"runs_blocked",
			"Runs whose workflow code does not fit their journal. They register no new call until a rollback or an operator's decision."),
		contradictions: gauge(r, prefix+"contradictions_open",
			"Answers and callbacks of tools that say the opposite of what the ledger has as a fact, and that nobody has acknowledged. Each is an effect that is there and should not be, or the other way round."),
		locked: gauge(r, prefix+"leases_expired_but_locked",
			"Leases that have run out and whose row is locked: takeover waits for a transaction that does not end."),
		pausedQueues: gauges(r, prefix+"queue_paused",
			"1 while a person has paused the queue: its runs are not acquired. A queue that is not paused is not shown.", "queue"),
		pausedTools: gauges(r, prefix+"tool_paused",
			"1 while a person has paused the tool: nothing new of it is sent. A tool that is not paused, or that a dispatcher paused, is not shown.", "tool"),
		measured: gauge(r, prefix+"ledger_measured_timestamp_seconds",
			"When the ledger was last measured. If it stands still, so do all gauges about the ledger, whatever they say."),
	}
	start(c.refused, toolNames...)
	for _, tool := range toolNames {
		for _, next := range []string{"attempt", "person"} {
			c.putBack.WithLabelValues(tool, next)
		}
	}
	start(c.steps, "forward", "back")
	return c
}

// Called observes one query ("query"), re-send ("resend") or cancellation
// ("cancel").
func (c *Reconciler) Called(tool, call, outcome string, took time.Duration, trace string) {
	observe(c.calls.WithLabelValues(tool, call, outcome), took, trace)
}

// Refused counts a re-send that the database did not allow.
func (c *Reconciler) Refused(tool string) { c.refused.WithLabelValues(tool).Inc() }

// Resolved counts a doubt that ended.
func (c *Reconciler) Resolved(tool, status, by string, age time.Duration) {
	c.resolved.WithLabelValues(tool, status, by).Inc()
	c.age.Observe(age.Seconds())
}

// PutBack counts a doubt that stays one; person says who is next.
func (c *Reconciler) PutBack(tool string, person bool) {
	next := "attempt"
	if person {
		next = "person"
	}
	c.putBack.WithLabelValues(tool, next).Inc()
}

// Expired counts a claim that ran out.
func (c *Reconciler) Expired() { c.expired.Inc() }

// Requeued observes a run whose lease ran out that long ago.
func (c *Reconciler) Requeued(sinceExpiry time.Duration) { c.requeued.Observe(sinceExpiry.Seconds()) }

// Terminated counts silent clients that were disconnected.
func (c *Reconciler) Terminated(n int) { c.terminated.Add(float64(n)) }

// ClockStepped counts that the database's clock was set.
func (c *Reconciler) ClockStepped(by time.Duration) {
	direction := "forward"
	if by < 0 {
		direction = "back"
	}
	c.steps.WithLabelValues(direction).Inc()
}

// Clamped counts leases that were shortened.
func (c *Reconciler) Clamped(n int) { c.clamped.Add(float64(n)) }

// Archived counts tasks and rows that were moved into the archive.
func (c *Reconciler) Archived(tasks int, rows int64) {
	c.tasks.Add(float64(tasks))
	c.rows.Add(float64(rows))
}

// Ledger is one measurement of the ledger. The maps have only tools of this
// process; OtherTool stands for the rest.
type Ledger struct {
	Unknown, Prepared             map[string]int64
	OldestUnknown, OldestPrepared time.Duration
	Queued                        int64
	OldestQueued                  time.Duration
	NeedsPerson                   int64
	NeedsApproval                 int64
	OldestApproval                time.Duration
	Contradictions                int64
	BlockedRuns                   int64
	ExpiredButLocked              int64
	// PausedQueues and PausedTools are what people have paused.
	PausedQueues, PausedTools []string
	At                        time.Time
}

// Measured sets the gauges of the ledger.
func (c *Reconciler) Measured(l Ledger) {
	// A tool that is not in the measurement any more must not keep its last
	// value.
	c.unknown.Reset()
	c.prepared.Reset()
	c.pausedQueues.Reset()
	c.pausedTools.Reset()
	for _, queue := range l.PausedQueues {
		c.pausedQueues.WithLabelValues(queue).Set(1)
	}
	for _, tool := range l.PausedTools {
		c.pausedTools.WithLabelValues(tool).Set(1)
	}
	for tool, n := range l.Unknown {
		c.unknown.WithLabelValues(tool).Set(float64(n))
	}
	for tool, n := range l.Prepared {
		c.prepared.WithLabelValues(tool).Set(float64(n))
	}
	c.oldestUnknown.Set(l.OldestUnknown.Seconds())
	c.oldestPrepared.Set(l.OldestPrepared.Seconds())
	c.queued.Set(float64(l.Queued))
	c.oldestQueued.Set(l.OldestQueued.Seconds())
	c.person.Set(float64(l.NeedsPerson))
	c.approval.Set(float64(l.NeedsApproval))
	c.oldestApproval.Set(l.OldestApproval.Seconds())
	c.contradictions.Set(float64(l.Contradictions))
	c.blocked.Set(float64(l.BlockedRuns))
	c.locked.Set(float64(l.ExpiredButLocked))
	c.measured.Set(float64(l.At.UnixMilli()) / 1000)
}
