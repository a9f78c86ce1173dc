package store

import (
	"context"
	"encoding/base64"
	"strings"
	"time"

	"github.com/google/uuid"
	"github.com/jackc/pgx/v5"

	"github.com/leasehold/leasehold/internal/db/dbquery"
)

// Page selects a part of a list that is ordered by creation time and id, newest first.
type Page struct {
	// Limit is the maximum number of rows. The default is 50.
	Limit int
	// Before keeps rows created before this time. Rows can share a time, so use After to page.
	Before time.Time
	// After is the creation time and id of the last row of the previous page.
	After Cursor
}

// bounds returns the position that all rows of the page precede, and the limit.
func (p Page) bounds() (Cursor, int) {
	end := Cursor{At: p.Before}
	if end.IsZero() {
		end.At = time.Date(9999, 1, 1, 0, 0, 0, 0, time.UTC)
	}
	if !p.After.IsZero() && p.After.At.Before(end.At) {
		end = p.After
	}
	if p.Limit <= 0 {
		return end, 50
	}
	return end, p.Limit
}

// MaxCounted is the limit of the counts in Browse results. It means "this many or more".
const MaxCounted = dbquery.MaxCounted // 10,000

// scanLimit is the most rows that one query of a filtered list reads. At the limit, the query returns its matches and
// the position where it stopped.
const scanLimit = dbquery.ScanLimit

// fillPage repeats a scan until the page is full or the list ends.
func fillPage[F, T any](ctx context.Context, f F, p Page, scan func(context.Context, F, Page) ([]T, Cursor, error)) ([]T, error) {
	_, limit := p.bounds()
	list := []T{}
	for {
		p.Limit = limit - len(list)
		rows, stop, err := scan(ctx, f, p)
		if err != nil {
			return nil, err
		}
		list, p.After = append(list, rows...), stop
		if stop.IsZero() {
			return list, nil
		}
	}
}

// scanEdge returns the position at which a scan reaches its limit, or the zero Cursor if the list
// ends first.
func (s *Store) scanEdge(ctx context.Context, c call) (Cursor, error) {
	edges, err := query(ctx, s, c.inOrder(), pgx.RowToStructByPos[Cursor])
	if len(edges) == 0 {
		return Cursor{}, err
	}
	return edges[0], nil
}

// Cursor is the end of a page in a list that is ordered newest first. The zero value is the start
// of the list.
type Cursor struct {
	At time.Time
	ID string
}

// IsZero reports whether c is the start of the list.
func (c Cursor) IsZero() bool { return c.At.IsZero() }

// runID returns the cursor's run, or a UUID above all others if it names none.
func (c Cursor) runID() uuid.UUID {
	if id, err := uuid.Parse(c.ID); err == nil {
		return id
	}
	return uuid.Max
}

// browseLimit returns the page size for a requested limit.
func browseLimit(limit int) int {
	if limit <= 0 || limit > 200 {
		return 50
	}
	return limit
}

func (c Cursor) at() time.Time {
	at, _ := Page{Before: c.At}.bounds()
	return at.At
}

const cursorVersion = "1"

// FormatCursor returns the token that the API and the CLI use for c. The zero cursor is "".
func FormatCursor(c Cursor) string {
	if c.IsZero() {
		return ""
	}
	return cursorVersion + base64.RawURLEncoding.EncodeToString([]byte(c.At.UTC().Format(time.RFC3339Nano)+" "+c.ID))
}

// ParseCursor reads a token of FormatCursor. It reports false if the token is invalid.
func ParseCursor(token string) (Cursor, bool) {
	encoded, versioned := strings.CutPrefix(token, cursorVersion)
	text, err := base64.RawURLEncoding.DecodeString(encoded)
	stamp, id, _ := strings.Cut(string(text), " ")
	at, timeErr := time.Parse(time.RFC3339Nano, stamp)
	if !versioned || err != nil || timeErr != nil || id == "" {
		return Cursor{}, token == ""
	}
	return Cursor{At: at, ID: id}, true
}
