package dbquery

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/google/uuid"
	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgconn"
	"github.com/jackc/pgx/v5/pgxpool"

	"github.com/leasehold/leasehold/internal/db/dbconn"
	"github.com/leasehold/leasehold/pkg/protocol"
)

// This file has the SQL calls of package rules, which documents them. Where a call returns JSON, its type parameter is the type in
// package rules that decodes the result. Each call is safe to repeat after a lost response, but none retries by itself.

const valueTimeout = 10 * time.Second

// queryValue returns the single value of a query. valueTimeout applies unless ctx has a deadline.
func queryValue[T any](ctx context.Context, pool *pgxpool.Pool, action, sql string, args pgx.NamedArgs) (value T, err error) {
	if _, limited := ctx.Deadline(); !limited {
		var stop context.CancelFunc
		ctx, stop = context.WithTimeout(ctx, valueTimeout)
		defer stop()
	}
	err = dbconn.With(ctx, pool, func(c *pgxpool.Conn) error { return c.QueryRow(ctx, sql, args).Scan(&value) })
	refusal, refused := errors.AsType[*pgconn.PgError](err)
	if refused && refusal.Code == "LH001" {
		err = protocol.ErrGateClosed
	}
	if err != nil {
		return value, fmt.Errorf("%s: %w", action, err)
	}
	return value, nil
}

// RuleSource names a process that has reported a rule in force.
type RuleSource struct {
	Tool    string `json:"tool"`
	Setting string `json:"setting"`
	Role    string `json:"role"`
	Process string `json:"process"`
	// Stopped is set if no running process has the rule. Others counts the other processes with the rule:
	// the stopped ones if Stopped is set, and otherwise the running ones.
	Stopped bool `json:"stopped"`
	Others  int  `json:"others"`
	// Disputed is set if a running process lacks the rule.
	Disputed bool `json:"disputed"`
}

// Origin describes the source without its tool.
func (s RuleSource) Origin() string {
	text := fmt.Sprintf("%s comes from %s %s", s.Setting, s.Role, s.Process)
	if s.Others > 0 {
		text += fmt.Sprintf(" and %d more", s.Others)
	}
	if s.Stopped {
		text += " (stopped)"
	}
	return text
}

const rulesInForceSQL = `SELECT leasehold.rules_in_force()`

// RulesInForce reads the combination of all reports.
func RulesInForce[T any](ctx context.Context, pool *pgxpool.Pool) (T, error) {
	return queryValue[T](ctx, pool, "read the rules in force", rulesInForceSQL, nil)
}

const fleetRulesSQL = `SELECT leasehold.rules_in_force()
  || jsonb_build_object('sources', leasehold.fleet_rule_sources(), 'differences', (SELECT coalesce(jsonb_agg(d), '[]') FROM leasehold.differing_reports(NULL) d))`

// FleetRules reads the rules in force with their sources, and at most 500 reports that differ.
func FleetRules[T any](ctx context.Context, pool *pgxpool.Pool) (T, error) {
	return queryValue[T](ctx, pool, "read the fleet's rules", fleetRulesSQL, nil)
}

const senderRulesSQL = `SELECT leasehold.sender_rules()`

// SenderRules reads what dispatchers and reconcilers need to protect data: each tool's rules in force, and the fields that it
// has ever encrypted.
func SenderRules[T any](ctx context.Context, pool *pgxpool.Pool) (T, error) {
	return queryValue[T](ctx, pool, "read the data rules", senderRulesSQL, nil)
}

const reportRulesSQL = `SELECT leasehold.report_rules(@id, @name, @role, @rules::text::jsonb, @ttl)`

// ReportRules stores a process's rules, which are a JSON object. Each key is a tool, a pattern or "(retention)".
// It returns the keys for which the process's rules differ from the fleet's.
func ReportRules(ctx context.Context, pool *pgxpool.Pool, id uuid.UUID, name, role string, rules string, ttl time.Duration) ([]string, error) {
	return queryValue[[]string](ctx, pool, "report the rules", reportRulesSQL, pgx.NamedArgs{
		"id": id.String(), "name": name, "role": role, "rules": rules, "ttl": ttl.Milliseconds(),
	})
}

const renewReportSQL = `SELECT leasehold.renew_report(@id, @role, @ttl)`

// RenewReport extends a process's report, and returns the same keys as [ReportRules]. It returns nil if the report is
// missing, has expired or is about to expire. The process must then call ReportRules again.
func RenewReport(ctx context.Context, pool *pgxpool.Pool, id uuid.UUID, role string, ttl time.Duration) ([]string, error) {
	return queryValue[[]string](ctx, pool, "renew the report", renewReportSQL, pgx.NamedArgs{"id": id.String(), "role": role, "ttl": ttl.Milliseconds()})
}

const dismissReportsSQL = `SELECT leasehold.dismiss_reports(@process, @tool, @intents, @dry, @actor, @reason)`

// DismissReports drops the rule reports of process. If process is "", it drops the stale reports of tool. It returns
// the resulting changes to the rules in force.
func DismissReports[T any](ctx context.Context, pool *pgxpool.Pool, process, tool string, changeIntents, dryRun bool, actor, reason string) (T, error) {
	return queryValue[T](ctx, pool, "dismiss reports", dismissReportsSQL, pgx.NamedArgs{
		"process": process, "tool": tool, "intents": changeIntents, "dry": dryRun, "actor": actor, "reason": reason,
	})
}

const mappingDiffersSQL = `SELECT @own <> ANY (leasehold.reported_mappings(@tool))`

// MappingDiffers reports whether a dispatcher may build the tool's requests with other settings than own.
func MappingDiffers(ctx context.Context, pool *pgxpool.Pool, tool, own string) (bool, error) {
	return queryValue[bool](ctx, pool, "compare the mappings", mappingDiffersSQL, pgx.NamedArgs{"tool": tool, "own": own})
}

const reportedSchemasSQL = `SELECT leasehold.schemas_in_force(@tool)`

// ReportedSchemas reads a tool's input schemas.
func ReportedSchemas[T any](ctx context.Context, pool *pgxpool.Pool, tool string) (T, error) {
	return queryValue[T](ctx, pool, "read the reported schemas", reportedSchemasSQL, pgx.NamedArgs{"tool": tool})
}

const uncheckedMisfitsSQL = `SELECT leasehold.unchecked_misfits()`

// UncheckedMisfits reads the calls that are held because their request fits no input schema, and that
// have not been checked against a newer schema.
func UncheckedMisfits[T any](ctx context.Context, pool *pgxpool.Pool) ([]T, error) {
	return queryValue[[]T](ctx, pool, "read held requests", uncheckedMisfitsSQL, nil)
}

const recordMisfitsSQL = `SELECT leasehold.record_misfits(@checked::text::jsonb)`

// RecordMisfits stores the results of those checks, which are a JSON array, and counts the stored ones.
func RecordMisfits(ctx context.Context, pool *pgxpool.Pool, checked string) (int, error) {
	return queryValue[int](ctx, pool, "record checked requests", recordMisfitsSQL, pgx.NamedArgs{"checked": checked})
}

const hiddenTasksSQL = `SELECT coalesce(jsonb_agg(t), '[]') FROM leasehold.hidden_tasks(@tasks, @tools) t`

// HiddenTasks returns those of the tasks that are masked whole.
func HiddenTasks(ctx context.Context, pool *pgxpool.Pool, tasks, tools []string) ([]protocol.TaskID, error) {
	return queryValue[[]protocol.TaskID](ctx, pool, "find hidden fields", hiddenTasksSQL, pgx.NamedArgs{"tasks": tasks, "tools": tools})
}

const inputIsHiddenSQL = `SELECT leasehold.input_is_hidden(@workflow, nullif(@input, '')::jsonb, @tools)`

// InputIsHidden is HiddenTasks for an input that has no task yet.
func InputIsHidden(ctx context.Context, pool *pgxpool.Pool, workflow, input string, tools []string) (bool, error) {
	return queryValue[bool](ctx, pool, "find hidden fields", inputIsHiddenSQL, pgx.NamedArgs{"workflow": workflow, "input": input, "tools": tools})
}

const lacksEncryptionSQL = `SELECT leasehold.unencrypted_field('plan', @input::text::jsonb) IS NOT NULL`

// LacksEncryption reports whether a plan has a plain value that a rule in force encrypts.
func LacksEncryption(ctx context.Context, pool *pgxpool.Pool, plan string) (bool, error) {
	return queryValue[bool](ctx, pool, "find unencrypted fields", lacksEncryptionSQL, pgx.NamedArgs{"input": plan})
}
