package serve

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"strings"
	"time"

	"github.com/leasehold/leasehold/internal/config"
	"github.com/leasehold/leasehold/internal/db/dbconn"
	"github.com/leasehold/leasehold/internal/loops"
	"github.com/leasehold/leasehold/migrations"
	"github.com/leasehold/leasehold/pkg/backoff"
)

// SetUp installs or upgrades the schema, and creates the logins. While the server is unavailable, it retries until
// giveUp fires or ctx ends. giveUp may be nil. Several replicas may call SetUp at once.
func (d *Database) SetUp(ctx context.Context, log *slog.Logger, giveUp <-chan time.Time) error {
	for attempt := 1; ; attempt++ {
		err := d.setUp(ctx, log)
		if !dbconn.IsUnavailable(err) {
			return err
		}
		if loops.ShouldLog(attempt) {
			log.WarnContext(ctx, "waiting for the database", "error", err)
		}
		select {
		case <-time.After(backoff.Delay(200*time.Millisecond, 3*time.Second, attempt)):
		case <-giveUp:
			return err
		case <-ctx.Done():
			return context.Cause(ctx)
		}
	}
}

func (d *Database) setUp(ctx context.Context, log *slog.Logger) error {
	facts, err := d.facts(ctx)
	if err != nil {
		return err
	}
	if suffix, found := strings.CutPrefix(d.owner.User, facts.User+"."); found && d.derived != nil && d.suffix == "" {
		return fmt.Errorf("this pooler needs a suffix after each login's name: add --set database.login_suffix=.%s, or put that key in the configuration", suffix)
	}
	upgrades := d.needsUpgrade(ctx)
	if upgrades && d.BeforeUpgrade != nil {
		if err := d.BeforeUpgrade(ctx); err != nil {
			return err
		}
	}
	// An ordinary start writes nothing, so that the console also comes up while the server cannot commit.
	// A restored database lacks its logins' grants, without which an upgrade would take them for another installation's.
	lacksLogins := d.derived != nil && (upgrades || d.checkLogins(ctx) != nil)
	if lacksLogins {
		// Create the logins before migrating. Creating them needs more privileges than the migration does, so this order reports all
		// missing privileges in one error. Do not grant the watchdog's privilege yet: the migration finds out whether the server allows it.
		if err := d.createLogins(ctx, migrations.Without{Watchdog: true}); err != nil {
			return err
		}
	}
	if d.derived != nil && !facts.MayCreate {
		return fmt.Errorf("the database's owner may not maintain the logins. As an administrator, run: ALTER ROLE %q CREATEROLE", facts.User)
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
	if lacksLogins || d.derived != nil && report.Functions {
		if err := d.createLogins(ctx, without); err != nil {
			return err
		}
	}
	return d.checkLogins(ctx)
}

// needsUpgrade reports whether an earlier release has installed the database.
func (d *Database) needsUpgrade(ctx context.Context) bool {
	// A login that cannot read the version yet gets its privileges from the migration.
	state, err := migrations.Status(ctx, d.ownerDSN.Reveal())
	return err != nil || state.Version > 0 && !state.Current() && !state.Newer()
}

// CheckNotTooOld returns migrations.ErrProgramOld if a newer release has shut this program out of the database. It
// returns nil otherwise, even if the database does not respond.
func (d *Database) CheckNotTooOld(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, 3*time.Second)
	defer cancel()
	if state, err := migrations.Status(ctx, d.ownerDSN.Reveal()); err == nil && errors.Is(state.Serves(), migrations.ErrProgramOld) {
		return state.Serves()
	}
	return nil
}

func (d *Database) createLogins(ctx context.Context, without migrations.Without) error {
	_, err := without.ApplyRoles(ctx, d.ownerDSN.Reveal(), d.derived)
	switch {
	case err == nil:
		return nil
	case strings.Contains(err.Error(), "plaintext password"): // Neon gives this refusal no SQLSTATE of its own
		return fmt.Errorf("%w. To send the passwords as text, add --set database.plain_passwords=true, or put that key in the configuration", err)
	}
	return fmt.Errorf("%w\nIf the owner may not create logins, have an administrator run the output of this command and grant leasehold_owner "+
		"to the owner. Then set those logins in database.roles:\n"+
		"  leasehold migrate roles --print --login worker=app_worker --login dispatcher=app_dispatcher "+
		"--login reconciler=app_reconciler --login operator=app_operator", err)
}

// WarnOfFewConnections warns if a replica that uses this many connections can lock out a backup or an operator.
func (d *Database) WarnOfFewConnections(ctx context.Context, log *slog.Logger, used int) {
	const spare = 3
	if facts, err := d.facts(ctx); err == nil && used+spare > facts.MaxConnections {
		log.WarnContext(ctx, "this replica can use up the database's connections, and lock out pg_dump and other commands",
			"replica", used, "allowed", facts.MaxConnections, "fix", "lower database.max_conns, or raise the server's max_connections")
	}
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
