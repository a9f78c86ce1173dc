package rules

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"strings"
	"sync"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgconn"
	"github.com/jackc/pgx/v5/pgxpool"

	"github.com/leasehold/leasehold/internal/db/dbconn"
	"github.com/leasehold/leasehold/internal/tool/schemas"
	"github.com/leasehold/leasehold/pkg/protocol"
)

const callTimeout = 10 * time.Second

// Database reads and changes the rules. It is safe for concurrent use.
type Database struct {
	pool       *pgxpool.Pool
	inForce    recent[InForce]
	forSenders recent[map[string]senderRules]

	mu sync.Mutex // guards compiled
	// compiled has the input schemas that were used, by their text.
	compiled map[string]*schemas.Schema
}

// On returns the Database behind a store's pool.
func On(pool *pgxpool.Pool) *Database {
	return &Database{pool: pool, compiled: map[string]*schemas.Schema{}}
}

// queryValue returns the single value of a query. callTimeout applies unless ctx has a deadline.
func queryValue[T any](ctx context.Context, d *Database, action, sql string, args pgx.NamedArgs) (value T, err error) {
	if _, limited := ctx.Deadline(); !limited {
		var stop context.CancelFunc
		ctx, stop = context.WithTimeout(ctx, callTimeout)
		defer stop()
	}
	err = dbconn.With(ctx, d.pool, func(c *pgxpool.Conn) error { return c.QueryRow(ctx, sql, args).Scan(&value) })
	refusal, refused := errors.AsType[*pgconn.PgError](err)
	if refused && refusal.Code == "LH001" {
		err = protocol.ErrGateClosed
	}
	if err != nil {
		return value, fmt.Errorf("%s: %w", action, err)
	}
	return value, nil
}

// -- name: RulesInForce
const rulesInForceSQL = `SELECT leasehold.rules_in_force()`

// Recent returns the rules that were in force at most a second ago. With an error, it returns the last known ones.
func (d *Database) Recent(ctx context.Context) (InForce, error) {
	if d.pool == nil {
		return InForce{Edition: 1}, nil
	}
	return d.inForce.get(func() (InForce, error) {
		return queryValue[InForce](ctx, d, "read the rules in force", rulesInForceSQL, nil)
	})
}

// Fleet has the rules in force, and the reports that differ.
type Fleet struct {
	InForce

	Differences []Difference `json:"differences"`
	// Sources has the rules that are disputed, or that no running process has.
	Sources []Source `json:"sources,omitempty"`
}

// Source names a process that has reported a rule in force.
type Source struct {
	Tool    string `json:"tool"`
	Setting string `json:"setting"`
	Role    string `json:"role"`
	Process string `json:"process"`
	// Stopped is set if no running process has the rule. Others counts the further processes in that state.
	Stopped bool `json:"stopped"`
	Others  int  `json:"others"`
	// Disputed is set if a running process lacks the rule.
	Disputed bool `json:"disputed"`
}

// Origin describes the source without its tool.
func (s Source) Origin() string {
	text := fmt.Sprintf("%s comes from %s %s", s.Setting, s.Role, s.Process)
	if s.Others > 0 {
		text += fmt.Sprintf(" and %d more", s.Others)
	}
	if s.Stopped {
		text += " (stopped)"
	}
	return text
}

// Difference is a live process's report that differs from the rules in force, or a stopped one's that still counts.
type Difference struct {
	// Subject is a tool, a pattern or "(retention)".
	Subject  string   `json:"subject"`
	Process  string   `json:"process"`
	Role     string   `json:"role"`
	Settings []string `json:"settings"`
	Stopped  bool     `json:"stopped"`
	// AwaitsDismissal is set if the report does not lapse by itself.
	AwaitsDismissal bool `json:"awaits_dismissal"`
}

func (d Difference) String() string {
	text := fmt.Sprintf("%s: %s %s differs in %s", d.Subject, d.Role, d.Process, strings.Join(d.Settings, ", "))
	switch {
	case d.AwaitsDismissal:
		return text + "; it has stopped, and its report counts until an operator dismisses it"
	case d.Stopped:
		return text + "; it has stopped, and its report is about to lapse"
	}
	return text
}

// -- name: FleetRules
const fleetRulesSQL = `SELECT leasehold.rules_in_force()
  || jsonb_build_object('sources', leasehold.fleet_rule_sources(), 'differences', (SELECT coalesce(jsonb_agg(d), '[]') FROM leasehold.differing_reports(NULL) d))`

// Fleet reads the rules in force and at most 500 differences.
func (d *Database) Fleet(ctx context.Context) (Fleet, error) {
	return queryValue[Fleet](ctx, d, "read the fleet's rules", fleetRulesSQL, nil)
}

// -- name: HiddenTasks
const hiddenTasksSQL = `SELECT coalesce(jsonb_agg(t), '[]') FROM leasehold.hidden_tasks(@tasks, @tools) t`

// HiddenTasks returns those of the tasks that are masked whole. tools has the caller's own tools with hidden fields.
func (d *Database) HiddenTasks(ctx context.Context, tasks []protocol.TaskID, tools []string) ([]protocol.TaskID, error) {
	ids := make([]string, len(tasks))
	for i, id := range tasks {
		ids[i] = string(id)
	}
	return queryValue[[]protocol.TaskID](ctx, d, "find hidden fields", hiddenTasksSQL, pgx.NamedArgs{"tasks": ids, "tools": tools})
}

// -- name: InputIsHidden
const inputIsHiddenSQL = `SELECT leasehold.input_is_hidden(@workflow, nullif(@input, '')::jsonb, @tools)`

// InputIsHidden is HiddenTasks for an input that has no task yet.
func (d *Database) InputIsHidden(ctx context.Context, workflow string, input json.RawMessage, tools []string) (bool, error) {
	return queryValue[bool](ctx, d, "find hidden fields", inputIsHiddenSQL, pgx.NamedArgs{"workflow": workflow, "input": string(input), "tools": tools})
}

// -- name: LacksEncryption
const lacksEncryptionSQL = `SELECT leasehold.unencrypted_field('plan', @input::text::jsonb) IS NOT NULL`

// LacksEncryption reports whether a plan has a plain value that a rule in force encrypts.
func (d *Database) LacksEncryption(ctx context.Context, plan json.RawMessage) (bool, error) {
	return queryValue[bool](ctx, d, "find unencrypted fields", lacksEncryptionSQL, pgx.NamedArgs{"input": string(plan)})
}

// -- name: UnfinishedRunsOfEdition2
const unfinishedRunsSQL = `SELECT count(*) FROM leasehold.worker_leases JOIN leasehold.agent_runs r USING (run_id) WHERE r.journal_format IN (4, 6)`

// UnfinishedRunsOfEdition2 counts the runs that workers up to protocol 3 do not take. dsn is the migrator's.
func UnfinishedRunsOfEdition2(ctx context.Context, dsn string) (n int, err error) {
	conn, err := dbconn.Connect(ctx, dsn)
	if err != nil {
		return 0, err
	}
	defer func() { _ = conn.Close(context.WithoutCancel(ctx)) }()
	err = pgx.BeginFunc(ctx, conn, func(tx pgx.Tx) error {
		if _, err := tx.Exec(ctx, "SET LOCAL ROLE leasehold_owner"); err != nil {
			return err
		}
		return tx.QueryRow(ctx, unfinishedRunsSQL).Scan(&n)
	})
	return n, err
}
