package store

import (
	"encoding/json"
	"time"

	"github.com/google/uuid"
	"github.com/jackc/pgx/v5/pgtype"

	"github.com/leasehold/leasehold/internal/db/dbquery"
	"github.com/leasehold/leasehold/internal/durations"
	"github.com/leasehold/leasehold/pkg/protocol"
)

// SQL functions that handle many rows at once take one array for each column. These helpers convert our types to pgx
// parameters. The null* helpers map zero values to NULL.

func mapSlice[T, U any](in []T, f func(T) U) []U {
	out := make([]U, len(in))
	for i, v := range in {
		out[i] = f(v)
	}
	return out
}

// textArray converts ids for a text[] parameter.
func textArray[T ~string](ids []T) []string {
	return mapSlice(ids, func(id T) string { return string(id) })
}

func nullText(s string) *string {
	if s == "" {
		return nil
	}
	return new(s) // &s would allocate for NULL too
}

// jsonText returns raw as a jsonb parameter, or NULL if it is empty. It uses a string because pgx
// sends []byte as bytea when it does not know the parameter's type, as in the exec modes that a
// pooler needs.
func jsonText(raw json.RawMessage) *string {
	return nullText(string(raw))
}

func nullTime(t time.Time) *time.Time {
	if t.IsZero() {
		return nil
	}
	return &t
}

func nullRun(id protocol.RunID) *uuid.UUID {
	if id.IsZero() {
		return nil
	}
	return new(uuid.UUID(id))
}

// parseOwner parses an owner column. Leasehold writes only UUIDs. Any other value yields the zero
// owner, which owns nothing.
func parseOwner(s *string) protocol.Owner {
	if s == nil {
		return protocol.Owner{}
	}
	u, err := uuid.Parse(*s)
	if err != nil {
		return protocol.Owner{}
	}
	return protocol.Owner(u)
}

func deref[T any](p *T) T {
	if p == nil {
		var zero T
		return zero
	}
	return *p
}

func micros(us int64) time.Duration { return durations.Times(us, time.Microsecond) }
func millis(ms int64) time.Duration { return durations.Times(ms, time.Millisecond) }

// milliseconds is a time.Duration that scans a number of milliseconds. NULL is zero.
type milliseconds time.Duration

// ScanInt64 implements pgtype.Int64Scanner.
func (d *milliseconds) ScanInt64(ms pgtype.Int8) error {
	*d = milliseconds(millis(ms.Int64))
	return nil
}

// uuidElement converts id for a uuid[] parameter. pgtype.UUID is the only type whose arrays pgx can
// send without querying the parameter's type.
func uuidElement[T ~[16]byte](id T) pgtype.UUID {
	return pgtype.UUID{Bytes: id, Valid: true}
}

func uuidArray[T ~[16]byte](ids []T) []pgtype.UUID { return mapSlice(ids, uuidElement) }

type leaseColumns struct {
	runs   []pgtype.UUID
	owners []string
	epochs []int64
}

func columnsOf(leases []protocol.Lease) leaseColumns {
	c := leaseColumns{
		runs:   make([]pgtype.UUID, len(leases)),
		owners: make([]string, len(leases)),
		epochs: make([]int64, len(leases)),
	}
	for i, l := range leases {
		c.runs[i], c.owners[i], c.epochs[i] = uuidElement(l.RunID), l.Owner.String(), int64(l.Epoch)
	}
	return c
}

// decode reverses the encoding of values that jsonb cannot hold, in place.
func decode(values ...*json.RawMessage) { dbquery.Decode(values...) }
