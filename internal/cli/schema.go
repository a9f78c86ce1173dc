package cli

import (
	"context"
	"errors"
	"fmt"

	"github.com/leasehold/leasehold/internal/db/dbconn"
	"github.com/leasehold/leasehold/migrations"
	"github.com/leasehold/leasehold/pkg/store"
)

// schemaCheck returns an error if a command cannot work on a database in the given state.
type schemaCheck func(migrations.State) error

// beforeUpgrade also accepts the previous release's database, for a command that an operator runs before migrating.
func beforeUpgrade(state migrations.State) error {
	err := state.Serves()
	if errors.Is(err, migrations.ErrSchemaOld) && state.Protocol > 0 && state.Version >= migrations.PreviousSchema {
		return nil
	}
	return err
}

// openStore connects, and checks the database's version with one query.
func openStore(ctx context.Context, sc store.Config, check schemaCheck) (*store.Store, error) {
	st, err := store.Open(ctx, sc)
	if err != nil {
		// Opening calls functions, which a database of another version may lack.
		if !dbconn.IsUnavailable(err) {
			if state, unread := migrations.Status(ctx, sc.DSN); unread == nil && check(state) != nil {
				return nil, usageIfTooOld(check(state))
			}
		}
		return nil, notConnectedError{fmt.Errorf("open the database: %w", err)}
	}
	state, err := migrations.Installed(ctx, st.Pool())
	if err == nil {
		err = usageIfTooOld(check(state))
	}
	if err != nil {
		st.Close()
		return nil, err
	}
	return st, nil
}

// usageIfTooOld gives migrations.ErrProgramOld the exit code 2, which tells a supervisor that a restart will not help.
// The migrate commands do not use it: they report the database's state, with code 4.
func usageIfTooOld(err error) error {
	if errors.Is(err, migrations.ErrProgramOld) {
		return usageError{err}
	}
	return err
}
