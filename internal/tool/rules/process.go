package rules

import (
	"context"
	"encoding/json"
	"log/slog"
	"slices"
	"sync"
	"time"

	"github.com/google/uuid"

	"github.com/leasehold/leasehold/internal/db/dbquery"
	"github.com/leasehold/leasehold/pkg/backoff"
)

// ReportInterval is how often a process renews its report.
const ReportInterval = 10 * time.Second

const (
	retryInterval = 500 * time.Millisecond
	// reportTTL outlasts two lost reports.
	reportTTL = 45 * time.Second
	// firstReportTimeout allows for storing and combining the rules of many tools.
	firstReportTimeout = time.Minute
	// These bound how long an unreachable database delays a renewal and the shutdown.
	reportTimeout   = 3 * time.Second
	withdrawTimeout = 500 * time.Millisecond
)

// ReportingStore is the store of a worker that reports its own rules.
type ReportingStore interface{ Rules() *Process }

// Process applies the rules in force. A long-running one also reports its own.
type Process struct {
	db     *Database
	id     uuid.UUID
	name   string
	report Report
	// adopts and decrypts are set by AdoptAsSender.
	adopts, decrypts bool
}

// NewProcess returns a process that operators know by name.
func (d *Database) NewProcess(name string, r Report) *Process {
	return &Process{db: d, id: uuid.New(), name: name, report: r}
}

func encode[T Tool | Sender | Retention | map[string]json.RawMessage](v T) json.RawMessage {
	text, _ := json.Marshal(v) // these types always encode
	return text
}

// Report records the process's rules in the database, and marks the process as live for ttl. A ttl of 0 marks it as stopped. The
// rules are sent only if the database lacks them. Report returns the subjects whose rules differ from the fleet's. A subject is a
// tool's name or "(retention)".
func (p *Process) Report(ctx context.Context, ttl time.Duration) ([]string, error) {
	differing, err := dbquery.RenewReport(ctx, p.db.pool, p.id, p.report.Role, ttl)
	if err != nil || differing != nil {
		return differing, err
	}
	subjects := map[string]json.RawMessage{}
	for name, tool := range p.report.Tools {
		subjects[name] = encode(tool)
	}
	if p.report.Retention != nil {
		subjects["(retention)"] = encode(*p.report.Retention)
	}
	return dbquery.ReportRules(ctx, p.db.pool, p.id, p.name, p.report.Role, string(encode(subjects)), ttl)
}

// Run stores the process's report, calls work, and renews the report until work returns. If ctx ends before a report is stored,
// work is not called. A failed renewal does not stop work. After each successful report, Run calls differs with the number of
// subjects that [Process.Report] returned.
func (p *Process) Run(ctx context.Context, log *slog.Logger, differs func(int), work func(context.Context) error) error {
	reporting, stop := context.WithCancel(context.WithoutCancel(ctx))
	var (
		known   []string
		failing bool
	)
	report := func(ctx context.Context, timeout time.Duration) (next time.Duration) {
		limited, cancel := context.WithTimeout(ctx, timeout)
		defer cancel()
		subjects, err := p.Report(limited, reportTTL)
		if err != nil && !failing && ctx.Err() == nil {
			log.WarnContext(ctx, "failed to report the configured rules", "error", err)
		}
		failing = err != nil
		if failing {
			return retryInterval
		}
		if len(subjects) > 0 && !slices.Equal(subjects, known) {
			log.WarnContext(ctx, "configuration differs from the fleet's; see leasehold tool list", "subjects", subjects)
		}
		known = subjects
		differs(len(subjects))
		return ReportInterval
	}
	next := report(ctx, firstReportTimeout)
	for failing && p.pause(ctx, backoff.Spread(next)) {
		next = report(ctx, firstReportTimeout)
	}
	stored := !failing
	var loop sync.WaitGroup
	loop.Go(func() {
		for p.pause(reporting, backoff.Spread(next)) {
			timeout := reportTimeout
			if failing { // the report may have expired, or a restore may have lost it
				timeout = firstReportTimeout
			}
			next = report(reporting, timeout)
			if failing || p.report.Role != "reconciler" {
				continue
			}
			if err := p.db.CheckHeldRequests(reporting); err != nil && reporting.Err() == nil {
				log.WarnContext(ctx, "failed to check held requests", "error", err)
			}
		}
	})
	var err error
	if stored {
		err = work(ctx)
	}
	stop()
	loop.Wait()
	last, cancel := context.WithTimeout(context.WithoutCancel(ctx), withdrawTimeout)
	defer cancel()
	_, _ = p.Report(last, 0) // the report expires anyway
	return err
}

// pause waits for d, and reports whether ctx is still live. It returns early if the pool opens a new connection, which
// may lead to a restored database that lacks the process's report.
func (p *Process) pause(ctx context.Context, d time.Duration) bool {
	connections, over := p.db.pool.Stat().NewConnsCount(), time.After(d)
	for p.db.pool.Stat().NewConnsCount() == connections {
		select {
		case <-ctx.Done():
			return false
		case <-over:
			return true
		case <-time.After(retryInterval):
		}
	}
	return true
}
