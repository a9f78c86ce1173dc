package cli

import (
	"context"
	"slices"

	"github.com/leasehold/leasehold/migrations"
	"github.com/leasehold/leasehold/pkg/store"
)

// preflight checks that the PostgreSQL server supports Leasehold. It uses its own connection, because a store
// cannot be opened on a server that refuses the SQL functions which the gate needs.
func (e *env) preflight(ctx context.Context) ([]store.Finding, error) {
	cfg, dsn, err := e.operatorDSN()
	if err != nil {
		return nil, err
	}
	ctx, stop := context.WithTimeout(ctx, cfg.Database.ConnectTimeout)
	defer stop()
	problems, without, err := migrations.Preflight(ctx, dsn.Reveal())
	if err != nil {
		return nil, err
	}
	var missing, settings, disabled []store.FindingRow
	for _, p := range problems {
		row := store.FindingRow{Subject: p.Subject, Detail: p.Detail + ". Fix: " + p.Fix}
		if p.Warning {
			settings = append(settings, row)
		} else {
			missing = append(missing, row)
		}
	}
	if without.WAL {
		disabled = append(disabled, store.FindingRow{Subject: "wal", Detail: withoutWALEffect})
	}
	if without.Watchdog {
		disabled = append(disabled, store.FindingRow{Subject: "watchdog", Detail: withoutWatchdogEffect})
	}
	finding := func(code string, severity store.Severity, title, meaning, action string, rows []store.FindingRow) store.Finding {
		return store.Finding{Total: int64(len(rows)), Rows: rows, DoctorCheck: store.DoctorCheck{
			Code: code, Group: store.DoctorPrivileges, Severity: severity, Title: title, Meaning: meaning, Action: action,
		}}
	}
	return slices.DeleteFunc([]store.Finding{
		finding("server-requirement", store.SeverityError, "the server lacks a function or privilege",
			"Calls that need it fail.", "Apply the fix shown.", missing),
		finding("server-setting", store.SeverityWarning, "a server setting needs attention",
			"Some work may fail.", "Apply the fix shown.", settings),
		finding("feature-disabled", store.SeverityInfo, "the database was installed without a feature",
			"Some failures are not detected.", "See docs/operations/managed.md.", disabled),
	}, func(f store.Finding) bool { return f.Total == 0 }), nil
}

// storageFindings reports a failed write probe. The other checks only read, so they pass on a full disk.
func storageFindings(probe error) []store.Finding {
	if probe == nil {
		return nil
	}
	return []store.Finding{{
		Total: 1, Rows: []store.FindingRow{{Subject: "storage", Detail: probe.Error()}},
		DoctorCheck: store.DoctorCheck{
			Code: "server-unwritable", Group: store.DoctorPrivileges, Severity: store.SeverityError,
			Title: "the server cannot store data", Meaning: "Work stops when a write needs new space.", Action: "Free or add disk space.",
		},
	}}
}
