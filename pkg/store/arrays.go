package store

import (
	"encoding/json"
	"time"

	"github.com/google/uuid"
	"github.com/jackc/pgx/v5/pgtype"

	"github.com/leasehold/leasehold/pkg/protocol"
)

// Set-based functions take one array for each column. These helpers turn our
// types into what pgx sends, and map "not given" to NULL.

func mapSlice[T, U any](in []T, f func(T) U) []U {
	out := make([]U, len(in))
	for i, v := range in {
		out[i] = f(v)
	}
	return out
}

func nullText(s string) *string {
	if s == "" {
		return nil
	}
	return new(s) // &s would allocate for NULL too
}

// jsonText is a jsonb parameter: nil is NULL. It is a text and not bytes, which
// pgx takes for a bytea wherever it does not ask the server for the type, as in
// the query-exec modes that a pooler needs.
func jsonText(raw json.RawMessage) *string {
	return nullText(string(raw))
}

func nullTime(t time.Time) *time.Time {
	if t.IsZero() {
		return nil
	}
	return &t
}

// parseOwner reads an owner column. What we wrote is a UUID; anything else is
// a foreign value and reads as the zero owner, which owns nothing.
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

func micros(us int64) time.Duration { return time.Duration(us) * time.Microsecond }
func millis(ms int64) time.Duration { return time.Duration(ms) * time.Millisecond }

// uuidElement is an element of a uuid[] parameter. pgx's own type is the only one
// whose arrays it can send without asking the server for the type.
func uuidElement[T ~[16]byte](id T) pgtype.UUID {
	return pgtype.UUID{Bytes: id, Valid: true}
}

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
