//go:build ci

package migrations_test

import (
	"errors"
	"testing"

	"github.com/leasehold/leasehold/internal/testutil/pgtest"
	"github.com/leasehold/leasehold/migrations"
	"github.com/leasehold/leasehold/pkg/protocol"
)

// The migrator's lock, role and settings belong to its session. A pooler in transaction mode would
// pass them on to other clients.
func TestAMigratorBehindATransactionPoolerIsRefused(t *testing.T) {
	t.Parallel()
	p := pgtest.NewPooler(t, pgtest.NewPrivate(t, nil), "exec")
	dsn := p.DSN("operator")
	if _, err := migrations.Up(t.Context(), dsn, migrations.Options{}); !errors.Is(err, migrations.ErrPooled) {
		t.Errorf("up: %v", err)
	}
	if _, err := migrations.ReadInventory(t.Context(), dsn); !errors.Is(err, migrations.ErrPooled) || !errors.Is(err, protocol.ErrInvalid) {
		t.Errorf("inventory: %v", err)
	}
	state, err := migrations.Status(t.Context(), dsn)
	if err != nil || !state.Current() {
		t.Errorf("status: %+v, %v", state, err)
	}
}
