package leader

import (
	"context"
	"slices"
	"sync"
	"time"

	"github.com/leasehold/leasehold/internal/db/dbconn"
	"github.com/leasehold/leasehold/internal/db/dbquery"
	"github.com/leasehold/leasehold/pkg/store"
)

// channel carries the announcements.
const channel = "leasehold_leaders"

// sendTimeout also bounds how long an unreachable database delays a shutdown.
const sendTimeout = 500 * time.Millisecond

func nameOf(text string) string { return store.ToolHintName(text) }

// Run takes part in the election until ctx ends. listen must call its callback for each notification on the named
// channel, until its context ends.
func (e *Election) Run(ctx context.Context, db dbquery.Database, listen func(context.Context, string, func(store.Hint))) {
	var listener sync.WaitGroup
	defer listener.Wait()
	listener.Go(func() { listen(ctx, channel, func(h store.Hint) { e.receive(slices.Collect(h.Names())) }) })
	e.run(ctx, func(message string) {
		ctx, stop := context.WithTimeout(context.WithoutCancel(ctx), sendTimeout)
		defer stop()
		_ = dbconn.Notify(ctx, db.Pool(), []string{channel}, []string{message}) // the next takeover makes up for a lost message
	})
}
