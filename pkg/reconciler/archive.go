package reconciler

import (
	"context"
	"fmt"

	"github.com/leasehold/leasehold/pkg/internal/sending"
	"github.com/leasehold/leasehold/pkg/protocol"
	"github.com/leasehold/leasehold/pkg/store"
)

// archivePass is where this process stands in its pass over all runs. It is in no
// table: who begins anew finds less to do.
type archivePass struct {
	r     *Reconciler
	from  protocol.RunID
	moved store.Archived
}

// step moves what is due among the next few runs. Others may be passing, too: what
// one of them holds is skipped.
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
