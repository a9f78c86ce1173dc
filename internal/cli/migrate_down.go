package cli

import (
	"log/slog"
	"slices"

	"github.com/spf13/cobra"

	"github.com/leasehold/leasehold/migrations"
)

func (e *env) migrateDown() *cobra.Command {
	return &cobra.Command{
		Use:   "down",
		Short: "Return the database to the previous release",
		Long: `Revert this release's schema changes, and drop its functions. Stop all of
Leasehold's processes first. Afterwards, run "migrate up" of the previous
release, which installs its own functions. Until then, applications cannot
submit tasks.

The command is one transaction. It is safe to interrupt and to repeat, and never
goes further back than the previous release.

Exits with code 4, and changes nothing, while a process is connected, or if the
previous release would lose or misread stored work. It lists those processes or
that work. See docs/operations/upgrading.md.`,
		Example: `  leasehold migrate down`,
		Args:    noArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			dsn, err := e.migratorDSN()
			if err != nil {
				return err
			}
			log := slog.New(slog.NewTextHandler(cmd.ErrOrStderr(), &slog.HandlerOptions{Level: slog.LevelWarn}))
			done, err := migrations.Down(cmd.Context(), dsn, migrations.Options{Log: log})
			if err != nil {
				return err
			}
			if done.Changed {
				e.say("schema version %d (was %d); now run `leasehold migrate up` of the previous release", done.To, done.From)
			} else {
				e.say("schema version %d has nothing of this release; nothing was changed. The previous release needs its own `leasehold migrate up`", done.To)
			}
			return e.print(map[string]any{"from": done.From, "to": done.To, "reverted": len(done.Reverted), "changed": done.Changed},
				[]string{"reverted"}, slices.Collect(slices.Chunk(done.Reverted, 1)))
		},
	}
}
