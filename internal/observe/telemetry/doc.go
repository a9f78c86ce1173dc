// Package telemetry provides a process's logger, metrics and admin server (/livez, /readyz and
// /metrics).
//
// The names of the metrics in [Metrics] never change. No task, run, operation or owner id ever becomes a
// label. A log record that names a run or operation also has the run's trace_id. /livez covers only the
// process's own loops, so a database outage fails readiness but never liveness.
//
// The admin server has no authentication, and scrapes are not cheap. Expose it only on the pod's
// own network.
package telemetry
