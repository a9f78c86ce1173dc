// Package doctor checks the protocol's invariants with read-only queries on one snapshot.
// It cannot detect a change that left the tables and their journals consistent.
package doctor

import (
	"slices"
	"time"
)

// Groups and severities of checks.
const (
	Ledger     = "ledger"
	Privileges = "privileges"

	Error   = "error"
	Warning = "warning"
	Info    = "info"
)

// Check is one invariant. See store.DoctorCheck for the exported fields.
type Check struct {
	Code, Group, Severity         string
	Title, Meaning, Action, Scans string
	ByClock, OnRequest            bool

	// sql selects a subject and a detail for each violation. $2 is Options.Grace, $3 is Options.DoubtAge, and $7 is
	// Scope.first. The query must read the time with now(), which is the time of the snapshot. With a later time, it
	// would report leases as expired that were valid in the snapshot. If Scans is set, the query must select the rows
	// that it checks from the CTEs named checked_* (see Scope).
	sql string
}

// Options are the limits and thresholds of store.DoctorOptions.
type Options struct {
	Samples                           int
	Grace, DoubtAge, StatementTimeout time.Duration
	Scope                             Scope
}

// Finding is a check that returned rows.
type Finding struct {
	Check Check
	Total int64
	Rows  []Row
}

// Row is one violation.
type Row struct{ Subject, Detail string }

// Checks returns all checks in the order in which they run.
func Checks() []Check {
	return slices.Concat(runChecks(), historyChecks(), leaseChecks(), wakeChecks(), eventChecks(), slotChecks(), operationChecks(),
		ledgerChecks(), sendChecks(), resendChecks(), repeatChecks(), evidenceChecks(), unknownChecks(), clockChecks(),
		scheduleChecks(), ruleChecks(), horizonChecks(), catalogueChecks(), privilegeChecks())
}

// cancelUndoes ends each action that recommends a cancellation.
const cancelUndoes = " Cancelling a run starts its undos, unless you give them up with --keep-effects; --dry-run lists them."
