package cli

import (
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

// readList reads the rows that the flags select. If more follow, it prints their cursor to
// standard error.
func readList[T any](e *env, p pageFlags, position func(T) store.Cursor, list func(store.Page) ([]T, error)) ([]T, error) {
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
		page, err := control.ReadPage(next, position, list)
		rows, next.After = append(rows, page.Items...), page.Next
		if err != nil || page.Next.IsZero() {
			return rows, err
		}
		if !p.all {
			e.say("more rows follow: use --all, or --cursor %s", store.FormatCursor(page.Next))
			return rows, nil
		}
	}
}
