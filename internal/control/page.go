package control

import (
	"cmp"
	"fmt"
	"math"
	"time"

	"github.com/leasehold/leasehold/pkg/store"
)

// All is a page limit that selects every row.
const All = math.MaxInt32

// maxBrowsed is the largest page of the store's Browse queries.
const maxBrowsed = 200

// Page is one page of a list.
type Page[T any] struct {
	Items []T
	// Next is the position of the next page. It is zero on the last page.
	Next store.Cursor
	// Partial reports that the page ended early, because the query had scanned its limit of rows. Later pages may have more matches.
	Partial bool
}

// ErrCursor reports a cursor that no list returned.
var ErrCursor = invalidField("cursor", "is not valid; omit it for the first page")

// ParsePage validates the pagination parameters of a request.
func ParsePage(limit int, before time.Time, cursor string) (store.Page, error) {
	after, ok := store.ParseCursor(cursor)
	if !ok {
		return store.Page{}, ErrCursor
	}
	return store.Page{Limit: limit, Before: before, After: after},
		require(limit >= 1 && limit <= 1000, "limit", fmt.Sprintf("must be between 1 and 1000, got %d", limit))
}

// ReadPage reads one page through list. position returns the cursor of a row.
func ReadPage[T any](p store.Page, position func(T) store.Cursor, list func(store.Page) ([]T, error)) (Page[T], error) {
	return scanPage(p, position, func(p store.Page) ([]T, store.Cursor, error) {
		items, err := list(p)
		return items, store.Cursor{}, err
	})
}

// scanPage is ReadPage for a query that may stop at its scan limit.
func scanPage[T any](p store.Page, position func(T) store.Cursor, scan func(store.Page) ([]T, store.Cursor, error)) (Page[T], error) {
	limit := cmp.Or(p.Limit, 50)
	p.Limit = limit + 1 // the extra row shows whether there is a next page
	items, stop, err := scan(p)
	if len(items) <= limit {
		return Page[T]{Items: items, Next: stop, Partial: !stop.IsZero()}, err
	}
	return Page[T]{Items: items[:limit], Next: position(items[limit-1])}, err
}

// TaskCursor returns the position after t.
func TaskCursor(t store.TaskView) store.Cursor {
	return store.Cursor{At: t.CreatedAt, ID: string(t.TaskID)}
}

// RunCursor returns the position after r.
func RunCursor(r store.RunView) store.Cursor {
	return store.Cursor{At: r.CreatedAt, ID: r.RunID.String()}
}

// OperationCursor returns the position after o.
func OperationCursor(o store.OperationView) store.Cursor {
	return store.Cursor{At: o.CreatedAt, ID: string(o.OperationID)}
}
