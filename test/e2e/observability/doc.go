// Package observability holds dashboards, alerts, the reference of metrics and
// traces against what running processes really tell. It has no code of its own.
package observability
