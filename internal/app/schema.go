package app

import (
	"context"
	"fmt"
	"time"

	"github.com/leasehold/leasehold/internal/loops"
	"github.com/leasehold/leasehold/internal/tool/rules"
	"github.com/leasehold/leasehold/migrations"
	"github.com/leasehold/leasehold/pkg/backoff"
	"github.com/leasehold/leasehold/pkg/store"
)

// schemaTimeout bounds one check of the database's version.
const schemaTimeout = 3 * time.Second

// WatchSchema checks the database's version as often as a process reports its rules. It returns nil when ctx ends. It
// returns migrations.ErrProgramOld once a newer release has shut this program out, and migrations.ErrSchemaOld once an
// older release's functions are installed. The caller should then drain and exit.
func WatchSchema(ctx context.Context, st *store.Store) error {
	for loops.Sleep(ctx, backoff.Spread(rules.ReportInterval)) {
		limited, cancel := context.WithTimeout(ctx, schemaTimeout)
		state, err := migrations.Installed(limited, st.Pool())
		cancel()
		// The readiness checks report a database that is unreachable, or that has no functions during a restore.
		if err != nil || state.Protocol == 0 {
			continue
		}
		if err := state.Serves(); err != nil {
			return fmt.Errorf("version %s: %w", Build("").Version, err)
		}
	}
	return nil
}
