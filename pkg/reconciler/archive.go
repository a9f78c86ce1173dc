package reconciler

import (
	"context"
	"fmt"

	"github.com/leasehold/leasehold/pkg/internal/sending"
	"github.com/leasehold/leasehold/pkg/protocol"
	"github.com/leasehold/leasehold/pkg/store"
)

// archivePass is this process's position in a scan of all runs. It is not stored: a restarted scan
// just finds less to archive.
type archivePass struct {
	r     *Reconciler
	from  protocol.RunID
	moved store.Archived
}

// step archives the due tasks among the next batch of runs. It skips rows that another reconciler
// has locked.
func (p *archivePass) step(ctx context.Context) (more bool, err error) {
	if !p.from.IsZero() {
		sending.Sleep(ctx, p.r.cfg.ArchivePause)
	}
	moved, next, err := p.r.store.ArchiveTasks(ctx, p.from, p.r.cfg.ArchiveBatch, p.r.cfg.Retention, "reconciler")
	if err != nil {
		return false, fmt.Errorf("archive tasks: %w", err)
	}
	p.from = next
	p.moved.Add(moved)
	if moved.Tasks > 0 {
		p.r.hooks.Archived(moved)
	}
	if next.IsZero() && p.moved.Tasks > 0 {
		p.r.log.InfoContext(ctx, "tasks archived",
			"tasks", p.moved.Tasks, "runs", p.moved.Runs, "rows", p.moved.Entries)
		p.moved = store.Archived{}
	}
	return !next.IsZero(), nil
}
