package rules

import (
	"context"
	"encoding/json"
	"log/slog"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/google/uuid"
	"github.com/jackc/pgx/v5"

	"github.com/leasehold/leasehold/pkg/backoff"
	"github.com/leasehold/leasehold/pkg/protocol"
)

const (
	reportInterval = 10 * time.Second
	retryInterval  = 500 * time.Millisecond
	// reportTTL outlasts two lost reports.
	reportTTL = 45 * time.Second
	// These bound how long an unreachable database delays the start and the shutdown.
	reportTimeout   = 3 * time.Second
	withdrawTimeout = 500 * time.Millisecond
)

// Process is a long-running process that reports its rules.
type Process struct {
	db     *Database
	id     uuid.UUID
	name   string
	report Report
	// senders has Report.Senders as members of a JSON object.
	senders map[string]string
}

// NewProcess returns a process that operators know by name.
func (d *Database) NewProcess(name string, r Report) *Process {
	p := &Process{db: d, id: uuid.New(), name: name, report: r, senders: map[string]string{}}
	for tool, sender := range r.Senders {
		p.senders[tool] = strconv.Quote(tool) + ":" + string(encode(sender))
	}
	return p
}

func encode[T Tool | Sender | Retention | map[string]json.RawMessage](v T) json.RawMessage {
	text, _ := json.Marshal(v) // these types always encode
	return text
}

// -- name: ReportRules
const reportRulesSQL = `SELECT leasehold.report_rules(@id, @name, @role, @edition, @rules::text::jsonb, @ttl)`

// Report makes the process's report count as live for ttl, and returns the subjects in which it differs
// from the fleet. A ttl of 0 says that the process has stopped.
func (p *Process) Report(ctx context.Context, ttl time.Duration) ([]string, error) {
	subjects := map[string]json.RawMessage{}
	for name, tool := range p.report.Tools {
		subjects[name] = encode(tool)
	}
	if p.report.Retention != nil {
		subjects["(retention)"] = encode(*p.report.Retention)
	}
	ctx, stop := context.WithTimeout(ctx, reportTimeout)
	defer stop()
	return queryValue[[]string](ctx, p.db, "report the rules", reportRulesSQL, pgx.NamedArgs{
		"id": p.id.String(), "name": p.name, "role": p.report.Role, "edition": p.report.Edition, "rules": string(encode(subjects)), "ttl": ttl.Milliseconds(),
	})
}

// Run reports before work starts, and until it has returned. differs gets the number of differing subjects.
// A failed report stops nothing, because a reconciler must run to open the gate.
func (p *Process) Run(ctx context.Context, log *slog.Logger, differs func(int), work func(context.Context) error) error {
	reporting, stop := context.WithCancel(context.WithoutCancel(ctx))
	var (
		known   []string
		failing bool
	)
	report := func() (next time.Duration) {
		subjects, err := p.Report(reporting, reportTTL)
		if err != nil && !failing && reporting.Err() == nil {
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
		return reportInterval
	}
	next := report()
	var loop sync.WaitGroup
	loop.Go(func() {
		for p.pause(reporting, backoff.Spread(next)) {
			next = report()
		}
	})
	err := work(p.Context(ctx))
	stop()
	loop.Wait()
	last, cancel := context.WithTimeout(context.WithoutCancel(ctx), withdrawTimeout)
	defer cancel()
	_, _ = p.Report(last, 0) // the report expires anyway
	return err
}

// pause waits for d, and reports whether ctx is still live. It ends early after a new connection, which may be
// to a restored database that lacks the report.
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

type processKey struct{}

// Context returns a context whose store calls are made as this process. The roles' store interfaces
// are released, and have no other place for it.
func (p *Process) Context(ctx context.Context) context.Context {
	return context.WithValue(ctx, processKey{}, p)
}

// Senders describes how the process of ctx calls the tools, as a JSON object. It is nil if there is no process.
func Senders(ctx context.Context, tools []string) *string {
	p, ok := ctx.Value(processKey{}).(*Process)
	if !ok {
		return nil
	}
	members := make([]string, 0, len(tools))
	for _, tool := range tools {
		if member, ok := protocol.LookupTool(p.senders, tool); ok {
			members = append(members, member)
		}
	}
	return new("{" + strings.Join(members, ",") + "}")
}

// MissingForRequest is [InForce.Missing] for the worker of ctx. While the database is away, the last known rules count.
func MissingForRequest(ctx context.Context, tool string) string {
	p, ok := ctx.Value(processKey{}).(*Process)
	if !ok {
		return ""
	}
	ctx, stop := context.WithTimeout(ctx, reportTimeout)
	defer stop()
	inForce, err := p.db.Recent(ctx)
	if err != nil && inForce.Edition == 0 {
		return "the rules could not be read"
	}
	own, _ := protocol.LookupTool(p.report.Tools, tool)
	return inForce.Missing(tool, "request", own)
}

// FleetHas reports whether a running process may have the tool, any tool of that pattern, or the model.
func FleetHas(ctx context.Context, tool, model string) bool {
	p, ok := ctx.Value(processKey{}).(*Process)
	if !ok {
		return false
	}
	ctx, stop := context.WithTimeout(ctx, reportTimeout)
	defer stop()
	fleet, err := p.db.Recent(ctx)
	return err != nil || slices.Contains(fleet.LiveModels, model) || slices.ContainsFunc(fleet.LiveTools, func(name string) bool {
		return protocol.MatchesTool([]string{name}, tool) || protocol.MatchesTool([]string{tool}, name)
	})
}

// KeysAreNew reports whether the worker of ctx has keys for a tool that a task from the given time could not
// know of: they came into force later, or others are still in force.
func KeysAreNew(ctx context.Context, tool string, created time.Time) bool {
	p, ok := ctx.Value(processKey{}).(*Process)
	if !ok {
		return false
	}
	all, _ := p.db.Recent(ctx) // the last known rules count
	own, _ := protocol.LookupTool(p.report.Tools, tool)
	inForce := all.For(tool)
	if inForce.OnceWithinMS < own.OnceWithinMS || inForce.OnceWithinMS == 0 && inForce.IntentKey+inForce.ResourceKey == "" {
		return false // the database lacks this worker's report, and would not guard the call
	}
	return inForce.KeysChangedAt.After(created) || inForce.IntentKey != own.IntentKey || inForce.ResourceKey != own.ResourceKey
}
