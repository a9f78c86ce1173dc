package sqltool

import (
	"context"
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/jackc/pgx/v5"

	"github.com/leasehold/leasehold/internal/tool/secret"
	"github.com/leasehold/leasehold/pkg/protocol"
	"github.com/leasehold/leasehold/pkg/tools"
	"github.com/leasehold/leasehold/pkg/tools/internal/verdict"
)

// Config is the config section of a tool of kind sql.
type Config struct {
	// DSN is the source of the connection string.
	DSN Secret `yaml:"dsn"`
	// Statement is the effect: one SQL statement with the arguments
	// @operation_id, @run_id, @incarnation, @epoch, @step_id, @tool, @digest and
	// @request. It returns nothing, or at most one row of one json or jsonb column, the result.
	Statement string `yaml:"statement"`
	// RequireRow rejects the request if no row is returned or affected. An UPDATE or MERGE must set it.
	RequireRow *bool `yaml:"require_row"`
	// Rejects lists the SQLSTATEs and two-character classes that reject the request.
	// Other errors allow a resend.
	Rejects []string `yaml:"rejects"`
	// RemoteID is a JSON Pointer into the result.
	RemoteID string `yaml:"remote_id"`
	// MaxAnswer limits the result, in bytes. The default, 0, is no limit.
	MaxAnswer int `yaml:"max_answer"`

	Capabilities Promise `yaml:"capabilities"`

	// Timeout limits one call and, on the server, each statement and idle period. A
	// COMMIT can therefore finish up to twice Timeout after the last deadline check.
	Timeout time.Duration `yaml:"timeout"`
	// SynchronousCommit is the minimum durability: local, remote_write, on or
	// remote_apply. Weaker settings are raised to it.
	SynchronousCommit string `yaml:"synchronous_commit"`
	// Connections is the pool size per process.
	Connections int32 `yaml:"connections"`
}

// Secret names an environment variable or a file; exactly one of the two.
type Secret struct {
	ValueEnv  string `yaml:"value_env"`
	ValueFile string `yaml:"value_file"`
}

// Promise holds the configurable capabilities. The others are fixed.
type Promise struct {
	// Retention is how long a record is kept at least.
	Retention    time.Duration `yaml:"retention"`
	MaxRequest   time.Duration `yaml:"max_request"`
	ResourceKey  string        `yaml:"resource_key"`
	IntentKey    string        `yaml:"intent_key"`
	Approval     bool          `yaml:"approval"`
	SecondPerson bool          `yaml:"second_person"`
	OnCancel     string        `yaml:"on_cancel"`
	OnceWithin   time.Duration `yaml:"once_within"`

	SeparateApprover bool `yaml:"separate_approver"`
	// SetsState lets a call repeat within once_within if another call has changed its resource since.
	SetsState bool `yaml:"sets_state"`
}

func defaults() *Config {
	return &Config{
		Rejects:      []string{"22", "23", "P0001"},
		Capabilities: Promise{Retention: 365 * 24 * time.Hour, MaxRequest: verdict.DefaultMaxRequest},
		Timeout:      10 * time.Second,
		Connections:  4,

		SynchronousCommit: "on",
	}
}

func (p Promise) capabilities() tools.Capabilities {
	return tools.CapabilityConfig{
		Class: string(tools.ClassIdempotencyKey), AbsenceIsProof: true, RejectsMismatch: true,
		KeyCheckedFirst: true, // the record is inserted before the statement runs
		Repeatable:      true, // a second insert of the record waits for the first
		Retention:       p.Retention, MaxRequest: p.MaxRequest, ResourceKey: p.ResourceKey, IntentKey: p.IntentKey,
		OnceWithin: p.OnceWithin, Approval: p.Approval, SecondPerson: p.SecondPerson, OnCancel: p.OnCancel,
		SeparateApprover: p.SeparateApprover, SetsState: p.SetsState,
	}.Capabilities(true)
}

var sqlstate = regexp.MustCompile(`^([0-9A-Z]{2}|[0-9A-Z]{5})$`)

// updates matches a statement that is an UPDATE or MERGE, or has one in its WITH clause. It can also match inside a
// string or comment; its author then only has to state require_row.
var updates = regexp.MustCompile(`(?is)(^|[()])(\s|--[^\n]*\n|/\*.*\*/)*(update|merge)\b`)

// check validates cfg. It reads no secrets and opens no connections.
func check(cfg *Config) (tools.Capabilities, secret.Source, error) {
	var errs []error
	refuse := func(format string, args ...any) { errs = append(errs, fmt.Errorf(format, args...)) }

	dsn, err := secret.From(cfg.DSN.ValueEnv, cfg.DSN.ValueFile)
	if err != nil {
		refuse("dsn: %w", err)
	}
	if strings.TrimSpace(cfg.Statement) == "" {
		refuse("statement: is missing")
	}
	_, used, err := arguments(tools.Request{}).RewriteQuery(context.Background(), nil, cfg.Statement, nil)
	if err != nil {
		refuse("statement: %w", err)
	}
	for _, value := range used {
		if value == nil { // pgx passes nil for an unknown name
			refuse("statement: its arguments are @operation_id, @run_id, @incarnation, @epoch, @step_id, @tool, @digest and @request; it names another")
			break
		}
	}
	if cfg.RequireRow == nil && updates.MatchString(cfg.Statement) {
		refuse("require_row: an UPDATE or MERGE must set it: true rejects a call that matches no row, and false lets that call succeed")
	}
	for i, code := range cfg.Rejects {
		if !sqlstate.MatchString(code) {
			refuse("rejects[%d]: %q is neither a SQLSTATE nor a class of them", i, code)
		}
	}
	if err := protocol.ValidatePointer(cfg.RemoteID); err != nil {
		refuse("remote_id: %w", err)
	}
	if cfg.Timeout < time.Millisecond {
		refuse("timeout: must be at least 1ms, not %s", cfg.Timeout)
	}
	if !slices.Contains([]string{"local", "remote_write", "on", "remote_apply"}, cfg.SynchronousCommit) {
		refuse("synchronous_commit: %q is not local, remote_write, on or remote_apply", cfg.SynchronousCommit)
	}
	if cfg.MaxAnswer < 0 {
		refuse("max_answer: must not be negative")
	}
	if cfg.Connections < 1 {
		refuse("connections: must be above zero, not %d", cfg.Connections)
	}
	declared := cfg.Capabilities
	declared.MaxRequest = verdict.MaxRequest(declared.MaxRequest, 2*cfg.Timeout)
	if declared.MaxRequest < 2*cfg.Timeout {
		refuse("capabilities.max_request: must be at least twice the timeout (%s): a commit can take that long", cfg.Timeout)
	}
	if cfg.Capabilities.Retention <= 0 {
		refuse("capabilities.retention: must be above zero")
	}
	caps := declared.capabilities()
	if err := caps.Validate(); err != nil {
		refuse("capabilities: %w", err)
	}
	return caps, dsn, errors.Join(errs...)
}

// arguments returns the named arguments that a statement may use.
func arguments(req tools.Request) pgx.NamedArgs {
	return pgx.NamedArgs{
		"operation_id": string(req.OperationID), "run_id": req.RunID.String(), "step_id": string(req.StepID),
		"tool": req.Tool, "digest": req.Digest, "request": string(req.Body),
		"incarnation": int64(req.Fence.Incarnation), "epoch": int64(req.Fence.Epoch),
	}
}
