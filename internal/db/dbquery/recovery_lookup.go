package dbquery

import (
	"context"
	"encoding/json"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgxpool"

	"github.com/leasehold/leasehold/internal/db/dbcall"
	"github.com/leasehold/leasehold/pkg/protocol"
)

// Lookups has the SQL calls that a reconciler makes after a loss of commits (recovery/lookup.sql). A lookup asks a service whether
// it received a call whose record was lost with those commits.
type Lookups struct {
	Pool *pgxpool.Pool
	// Describer may be nil.
	Describer SenderDescriber
}

// SenderDescriber tells the database how a process calls its tools.
type SenderDescriber interface {
	// Senders returns a JSON object by tool, or nil.
	Senders(ctx context.Context, tools []string) *string
}

func (d Lookups) senders(ctx context.Context, tools []string) *string {
	if d.Describer == nil {
		return nil
	}
	return d.Describer.Senders(ctx, tools)
}

const lookupToolsSQL = `SELECT leasehold.lookup_tools()`

// DueTools returns the tools that have a lookup due.
func (d Lookups) DueTools(ctx context.Context) ([]string, error) {
	return dbcall.Query(ctx, d.Pool, dbcall.Retried("find the tools with due lookups", lookupToolsSQL), pgx.RowTo[string])
}

// Lookup is the reservation of a call's lookup.
type Lookup struct {
	OperationID protocol.OperationID
	Tool        string
	Until       time.Time
}

const takeLookupsSQL = `SELECT * FROM leasehold.take_lookups($1, $2, $3, $4)`

// Take reserves up to offer[tool] lookups of each tool. One that is not recorded is due again after ttl.
func (d Lookups) Take(ctx context.Context, offer map[string]int, ttl time.Duration) ([]Lookup, error) {
	var tools []string
	var slots []int
	for tool, n := range offer {
		tools, slots = append(tools, tool), append(slots, n)
	}
	take := dbcall.Retried("take lookups", takeLookupsSQL, tools, slots, ttl.Milliseconds(), d.senders(ctx, tools))
	return dbcall.Query(ctx, d.Pool, take, pgx.RowToStructByPos[Lookup])
}

const readLookupSQL = `SELECT ` + heldCallColumns + `, other_ids FROM leasehold.read_lookup($1, $2)`

// Read returns a zero value if the call needs no lookup any more.
func (d Lookups) Read(ctx context.Context, l Lookup) (HeldCall, error) {
	read := dbcall.Retried("read a call for its lookup", readLookupSQL, string(l.OperationID), d.senders(ctx, []string{l.Tool}))
	return first(dbcall.Query(ctx, d.Pool, read, scanHeldCall))
}

const lookupReadersSQL = `SELECT * FROM leasehold.lookup_readers($1)`

// Readers returns the steps that would get the call's result.
func (d Lookups) Readers(ctx context.Context, l Lookup) ([]ResultReader, error) {
	return dbcall.Query(ctx, d.Pool, dbcall.Retried("find the readers of a result", lookupReadersSQL, string(l.OperationID)), scanResultReader)
}

// OtherVersion is the kind of a lookup that has found something only under one of [HeldCall.OtherIDs].
const OtherVersion = "other_version"

// LookupOutcome is what a service has said about a call.
type LookupOutcome struct {
	// Kind is a tools.Kind, or OtherVersion.
	Kind string
	// Conclusive is set if the lookup began late enough to see any send of the lost history.
	Conclusive bool
	RemoteID   string
	// Result is nil unless the workflow can use it.
	Result json.RawMessage
	// Evidence is stored if the lookup keeps failing.
	Evidence json.RawMessage
}

const recordLookupSQL = `SELECT true FROM leasehold.record_lookup($1, $2, $3, $4, $5, nullif($6::text, '')::jsonb, nullif($7::text, '')::jsonb, $8)`

// Record stores an outcome. It does nothing if the reservation has been replaced.
func (d Lookups) Record(ctx context.Context, l Lookup, o LookupOutcome) error {
	result, _ := storableText(o.Result) // a result that cannot be stored is dropped, and an operator must then supply one
	evidence, _ := storableText(o.Evidence)
	record := dbcall.Retried("record a lookup", recordLookupSQL,
		string(l.OperationID), l.Until, o.Kind, o.Conclusive, o.RemoteID, result, evidence, d.senders(ctx, []string{l.Tool}))
	_, err := dbcall.Query(ctx, d.Pool, record, pgx.RowTo[bool])
	return err
}

const advanceRecoverySQL = `SELECT leasehold.advance_recovery($1)`

// Advance checks the next batch of tasks under recovery, beginning after the task id in after. It takes finished
// families out of the recovery. It also releases a family's held calls once an operator has stated that none was sent
// in the lost history. It does nothing until the lost inputs are confirmed (see Progress.Confirmed). It returns the
// value of after for the next call, or "" at the end.
func (d Lookups) Advance(ctx context.Context, after string) (string, error) {
	return first(queryRecovery(ctx, Recovery{d.Pool}, dbcall.Retried("advance the recovery", advanceRecoverySQL, after), pgx.RowTo[string]))
}
