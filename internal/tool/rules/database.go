package rules

import (
	"context"
	"encoding/json"
	"fmt"
	"strings"
	"sync"

	"github.com/jackc/pgx/v5/pgxpool"

	"github.com/leasehold/leasehold/internal/db/dbquery"
	"github.com/leasehold/leasehold/internal/tool/schemas"
	"github.com/leasehold/leasehold/pkg/protocol"
)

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

// Recent returns the rules that were in force at most a second ago. If they cannot be read, it returns the error and
// the last known rules.
func (d *Database) Recent(ctx context.Context) (InForce, error) {
	return d.inForce.get(func() (InForce, error) {
		return dbquery.RulesInForce[InForce](ctx, d.pool)
	})
}

// Fleet has the rules in force, and the reports that differ.
type Fleet struct {
	InForce

	Differences []Difference `json:"differences"`
	// Sources has the rules that are disputed, or that no running process has.
	Sources []dbquery.RuleSource `json:"sources,omitempty"`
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

// Fleet reads the rules in force and at most 500 differences.
func (d *Database) Fleet(ctx context.Context) (Fleet, error) {
	return dbquery.FleetRules[Fleet](ctx, d.pool)
}

// HiddenTasks returns the subset of tasks whose data must be masked entirely, because it may contain a protected value.
// tools names the tools that have hidden fields in the caller's own configuration.
func (d *Database) HiddenTasks(ctx context.Context, tasks []protocol.TaskID, tools []string) ([]protocol.TaskID, error) {
	ids := make([]string, len(tasks))
	for i, id := range tasks {
		ids[i] = string(id)
	}
	return dbquery.HiddenTasks(ctx, d.pool, ids, tools)
}

// InputIsHidden is HiddenTasks for an input that has no task yet.
func (d *Database) InputIsHidden(ctx context.Context, workflow string, input json.RawMessage, tools []string) (bool, error) {
	return dbquery.InputIsHidden(ctx, d.pool, workflow, string(input), tools)
}

// LacksEncryption reports whether a plan has a plain value that a rule in force encrypts.
func (d *Database) LacksEncryption(ctx context.Context, plan json.RawMessage) (bool, error) {
	return dbquery.LacksEncryption(ctx, d.pool, string(plan))
}
