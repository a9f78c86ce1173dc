// Package observability checks the dashboards, the alerts, the metrics reference and traces against
// running processes.
package observability
