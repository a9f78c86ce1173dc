package telemetry

import (
	"time"

	"github.com/prometheus/client_golang/prometheus"
)

// Contract has the metrics of this process's failover checks: whether the database is still safe to use, its gate and its incarnation.
type Contract struct {
	broken      *prometheus.GaugeVec
	gate        *prometheus.GaugeVec
	incarnation prometheus.Gauge
	looked      prometheus.Gauge
	beat        prometheus.Gauge
	lsn         prometheus.Gauge
	reasons     []string
}

// NewContract registers the contract metrics. reasons lists every kind of violation.
func NewContract(r prometheus.Registerer, reasons ...string) *Contract {
	c := &Contract{
		broken: gauges(r, prefix+"contract_broken",
			"1 while the database contract is violated, by reason. identity, superseded: the server was replaced and "+
				"writes are blocked. durability: commits are not replicated, which blocks claims in synchronous mode. "+
				"unwritable: the server cannot store data, as on a full disk. Alert on any reason.", "reason"),
		gate: gauges(r, prefix+"gate_state",
			"1 for the gate state that this process last saw. open: normal operation. no_dispatch: runs continue but "+
				"nothing is sent. closed: writes are blocked.", "state"),
		incarnation: gauge(r, prefix+"database_incarnation",
			"Database incarnation that this process uses. Different values across processes mean that one still uses an old primary."),
		looked: gauge(r, prefix+"contract_looked_timestamp_seconds",
			"Time of this process's last database contract check. If it stops advancing, the contract gauges are stale."),
		beat: gauge(r, prefix+"contract_beat_timestamp_seconds",
			"Time of this reconciler's last acknowledged database heartbeat; 0 in other processes. Without recent "+
				"heartbeats, data loss in a failover can go undetected."),
		lsn: gauge(r, prefix+"acknowledged_lsn_bytes",
			"WAL position of this reconciler's last acknowledged heartbeat. A new primary behind this position has lost commits."),
		reasons: reasons,
	}
	for _, reason := range reasons {
		c.broken.WithLabelValues(reason).Set(0)
	}
	c.gateIs("")
	return c
}

func (c *Contract) gateIs(state string) {
	for _, s := range []string{"open", "no_dispatch", "closed"} {
		value := 0.0
		if s == state {
			value = 1
		}
		c.gate.WithLabelValues(s).Set(value)
	}
}

// Looked records the result of one poll of the failover checks. If the poll failed, gate is "" and
// incarnation is 0, and every gate state is set to 0.
func (c *Contract) Looked(broken map[string]string, gate string, incarnation int64, at time.Time) {
	c.gateIs(gate)
	for _, reason := range c.reasons {
		value := 0.0
		if broken[reason] != "" {
			value = 1
		}
		c.broken.WithLabelValues(reason).Set(value)
	}
	if incarnation > 0 {
		c.incarnation.Set(float64(incarnation))
	}
	c.looked.Set(float64(at.UnixMilli()) / 1000)
}

// Beaten records an acknowledged database heartbeat.
func (c *Contract) Beaten(lsn int64, at time.Time) {
	c.lsn.Set(float64(lsn))
	c.beat.Set(float64(at.UnixMilli()) / 1000)
}
