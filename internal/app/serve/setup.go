package serve

import (
	"context"
	"fmt"
	"log/slog"
	"time"

	"github.com/leasehold/leasehold/internal/config"
	"github.com/leasehold/leasehold/internal/db/dbconn"
	"github.com/leasehold/leasehold/internal/db/dbquery"
	"github.com/leasehold/leasehold/internal/loops"
	"github.com/leasehold/leasehold/migrations"
	"github.com/leasehold/leasehold/pkg/backoff"
)

// SetUp installs or upgrades the schema, and creates the logins. It waits for a server that is away.
// Several replicas may call it at once.
func (d *Database) SetUp(ctx context.Context, log *slog.Logger) error {
	for attempt := 1; ; attempt++ {
		err := d.setUp(ctx, log)
		if !dbconn.IsUnavailable(err) {
			return err
		}
		if loops.ShouldLog(attempt) {
			log.WarnContext(ctx, "waiting for the database", "error", err)
		}
		if !loops.Sleep(ctx, backoff.Delay(200*time.Millisecond, 3*time.Second, attempt)) {
			return context.Cause(ctx)
		}
	}
}

func (d *Database) setUp(ctx context.Context, log *slog.Logger) error {
	facts, err := d.facts(ctx)
	if err != nil {
		return err
	}
	if d.derived != nil && !facts.MayCreate {
		return fmt.Errorf("the database's owner may not create logins. As an administrator, run: ALTER ROLE %q CREATEROLE;\n"+
			"Or have an administrator run the output of this command and then GRANT leasehold_owner TO %[1]q; and set those logins in database.roles:\n"+
			"  leasehold migrate roles --print --login worker=app_worker --login dispatcher=app_dispatcher "+
			"--login reconciler=app_reconciler --login operator=app_operator", d.owner.User)
	}
	owner := d.ownerDSN.Reveal()
	report, err := migrations.Up(ctx, owner, migrations.Options{Log: slog.New(onlyWarnings{log.Handler()}), Detect: true})
	if err != nil {
		return err
	}
	if report.Functions {
		log.InfoContext(ctx, "the database is migrated", "from", report.From, "to", report.To)
	}
	_, without, err := migrations.Preflight(ctx, owner)
	if err != nil {
		return err
	}
	if without != (migrations.Without{}) {
		log.WarnContext(ctx, "features that need more privileges are left out; see docs/operations/managed.md",
			"without_watchdog", without.Watchdog, "without_wal", without.WAL)
	}
	if facts.PublicMayConnect {
		log.WarnContext(ctx, "every login of the server may connect to this database", "fix", d.revokePublic())
	}
	// An ordinary start writes nothing, so that the console also comes up while the server cannot commit.
	if d.derived != nil && (report.Functions || d.checkLogins(ctx) != nil) {
		if _, err := without.ApplyRoles(ctx, owner, d.derived); err != nil {
			return fmt.Errorf("%w. If serve cannot create its logins, set your own in database.roles", err)
		}
		if err := dbquery.AllowConnect(ctx, owner, d.derivedNames()); err != nil {
			return err
		}
	}
	return d.checkLogins(ctx)
}

func (d *Database) checkLogins(ctx context.Context) error {
	for _, l := range d.logins() {
		if !l.isSet() {
			continue
		}
		dsn, err := config.Database{Roles: d.Roles}.ResolveDSN(l.role)
		if err == nil {
			_, err = migrations.Status(ctx, dsn.Reveal())
		}
		switch {
		case err != nil && d.derived == nil:
			return fmt.Errorf("database.roles.%s: %w", l.role, err)
		case err != nil:
			return fmt.Errorf("login of the %s: %w. pg_hba.conf must admit the logins %s… by password: with peer authentication, connect to 127.0.0.1 instead",
				l.role, err, d.prefix)
		}
	}
	return nil
}

func (d *Database) revokePublic() string {
	statement := fmt.Sprintf("REVOKE CONNECT ON DATABASE %q FROM PUBLIC", d.owner.Database)
	if d.derived == nil {
		return "grant CONNECT to the logins in database.roles, then " + statement
	}
	return statement
}

// onlyWarnings drops the line that each of the many migrations logs.
type onlyWarnings struct{ slog.Handler }

func (h onlyWarnings) Enabled(ctx context.Context, level slog.Level) bool {
	return level >= slog.LevelWarn && h.Handler.Enabled(ctx, level)
}
