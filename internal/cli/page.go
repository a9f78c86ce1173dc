package cli

import (
	"context"
	"fmt"
	"time"

	"github.com/spf13/cobra"

	"github.com/leasehold/leasehold/internal/control"
	"github.com/leasehold/leasehold/pkg/store"
)

// pageFlags are the pagination flags of a list command.
type pageFlags struct {
	limit          int
	before, cursor string
	all            bool
}

func (p *pageFlags) add(cmd *cobra.Command) {
	cmd.Flags().IntVar(&p.limit, "limit", 50, "rows per page (1 to 1000)")
	cmd.Flags().StringVar(&p.cursor, "cursor", "", "continue after the page that printed this cursor")
	cmd.Flags().BoolVar(&p.all, "all", false, "read all pages")
	cmd.Flags().StringVar(&p.before, "before", "", "only rows created before this time (RFC 3339)")
}

// readList is readPages for a query that has no scan limit, so that only its last page can be short.
func readList[T any](e *env, p pageFlags, position func(T) store.Cursor, list func(store.Page) ([]T, error)) ([]T, error) {
	return readPages(e, p, func(page store.Page) (control.Page[T], error) { return control.ReadPage(page, position, list) })
}

// searchList reads a list whose filter may have no index. On a direct connection, a page ends early once the query has
// scanned its limit of rows, as in the API. The API's client fills the page.
func searchList[F, T any](ctx context.Context, e *env, l ledger, p pageFlags, filter F, position func(T) store.Cursor,
	list func(context.Context, F, store.Page) ([]T, error),
	scan func(*control.Service, context.Context, F, store.Page) (control.Page[T], error),
) ([]T, error) {
	if service, direct := l.(*control.Service); direct {
		return readPages(e, p, func(page store.Page) (control.Page[T], error) { return scan(service, ctx, filter, page) })
	}
	return readList(e, p, position, func(page store.Page) ([]T, error) { return list(ctx, filter, page) })
}

// readPages reads the rows that the flags select. If more follow, it prints their cursor to
// standard error.
func readPages[T any](e *env, p pageFlags, read func(store.Page) (control.Page[T], error)) ([]T, error) {
	before, err := time.Parse(time.RFC3339Nano, p.before)
	if err != nil && p.before != "" {
		return nil, usageError{fmt.Errorf("--before must be a time such as 2026-12-01T12:00:00Z, got %q", p.before)}
	}
	next, err := control.ParsePage(p.limit, before, p.cursor)
	if err != nil {
		return nil, err
	}
	if p.all {
		next.Limit = 10_000
	}
	rows := []T{}
	for {
		page, err := read(next)
		rows, next.After = append(rows, page.Items...), page.Next
		if err != nil || page.Next.IsZero() {
			return rows, err
		}
		if !p.all {
			more := "more rows follow"
			if page.Partial {
				more = "older rows were not searched"
			}
			e.say("%s: use --all, or --cursor %s", more, store.FormatCursor(page.Next))
			return rows, nil
		}
	}
}
