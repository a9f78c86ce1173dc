package serve

import (
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/leasehold/leasehold/internal/config"
	"github.com/leasehold/leasehold/internal/db/dbconn"
	"github.com/leasehold/leasehold/internal/db/dbquery"
	"github.com/leasehold/leasehold/migrations"
	"github.com/leasehold/leasehold/pkg/protocol"
)

// Database is an installation's database and its logins.
//
// Unless database.roles has the logins, they are derived from the installation's [Secret]. A derived login is named
// lh_DATABASE_SECRET_ROLE, where DATABASE and SECRET are fingerprints. Logins belong to the whole server, so DATABASE
// keeps installations apart. SECRET lets replicas with an old and a new secret run side by side.
type Database struct {
	// BeforeUpgrade, if set, is called before [Database.SetUp] migrates an earlier release's database. An error prevents that.
	BeforeUpgrade func(context.Context) error

	// Roles has the logins of the children, and never the owner's.
	Roles config.DatabaseRoles

	ownerDSN config.Secret
	loginDSN config.Secret // may be zero
	owner    dbconn.Login
	prefix   string
	suffix   string
	// derived is empty if the configuration has the logins.
	derived []migrations.Login
}

// NewDatabase derives the logins, unless database.roles has them. It does not connect.
func NewDatabase(cfg config.Database, secret Secret) (*Database, error) {
	dsn, err := cfg.ResolveDSN(config.RoleMigrator)
	if errors.Is(err, config.ErrNoDSN) {
		return nil, errors.New("LEASEHOLD_DATABASE_DSN is not set: give the URL of a PostgreSQL database, with the login of its owner")
	} else if err != nil {
		return nil, err
	}
	d := &Database{Roles: cfg.Roles, ownerDSN: dsn, loginDSN: cfg.LoginDSN, suffix: cfg.LoginSuffix}
	if d.owner, err = dbconn.LoginOf(dsn.Reveal()); err != nil {
		return nil, err
	}
	server := dsn.Reveal() // the hosts and options of the derived logins
	if !cfg.LoginDSN.IsZero() {
		server = dbconn.Trim(cfg.LoginDSN.Reveal())
		if _, err := dbconn.Parse(server); err != nil {
			return nil, fmt.Errorf("database.login_dsn: %w", err)
		}
	}
	d.Roles.Migrator = config.RoleDSN{}
	d.prefix = fmt.Sprintf("lh_%.4x_", sha256.Sum256([]byte(d.owner.Database)))
	configured := slices.ContainsFunc(d.logins(), login.isSet)
	for _, l := range d.logins() {
		switch {
		case !configured:
			name := d.prefix + secret.deriveText("fingerprint "+d.owner.Database, 4) + "_" + string(l.role)
			own := dbconn.Login{User: name + d.suffix, Password: secret.deriveText("login "+name, 24), Database: d.owner.Database}
			l.DSN = config.NewSecret(own.DSN(server))
			d.derived = append(d.derived, migrations.Login{Name: name, Group: string(l.role), Password: own.Password, PlainPassword: cfg.PlainPasswords})
		case !l.isSet() && l.role != config.RoleCallback:
			return nil, fmt.Errorf("database.roles.%s: is missing: give the worker, dispatcher, reconciler and operator a login each, or none of them", l.role)
		}
	}
	return d, nil
}

type login struct {
	*config.RoleDSN

	role config.Role
}

func (l login) isSet() bool { return !l.DSN.IsZero() || l.DSNFile != "" }

func (d *Database) logins() []login {
	return []login{
		{&d.Roles.Worker, config.RoleWorker},
		{&d.Roles.Dispatcher, config.RoleDispatcher},
		{&d.Roles.Reconciler, config.RoleReconciler},
		{&d.Roles.Operator, config.RoleOperator},
		{&d.Roles.Callback, config.RoleCallback},
	}
}

// Settings returns the derived logins as the key=value pairs of a configuration.
func (d *Database) Settings() (pairs []string) {
	for _, l := range d.logins() {
		if d.derived != nil {
			pairs = append(pairs, "database.roles."+string(l.role)+".dsn="+l.DSN.Reveal())
		}
	}
	return pairs
}

func (d *Database) derivedNames() (names []string) {
	for _, l := range d.derived {
		names = append(names, l.Name)
	}
	return names
}

// facts lists only the logins that were derived from other secrets.
func (d *Database) facts(ctx context.Context) (dbquery.LoginFacts, error) {
	facts, err := dbquery.ReadLoginFacts(ctx, d.ownerDSN.Reveal(), d.prefix)
	if err != nil {
		return facts, fmt.Errorf("%w: check that PostgreSQL is running, and the host, login and database in LEASEHOLD_DATABASE_DSN", err)
	}
	own := func(name string) bool { return slices.Contains(d.derivedNames(), name) }
	facts.Logins = slices.DeleteFunc(facts.Logins, own)
	facts.Connected = slices.DeleteFunc(facts.Connected, own)
	return facts, nil
}

// DropOtherLogins drops the logins that other secrets have made for this database, and returns their names.
func (d *Database) DropOtherLogins(ctx context.Context) ([]string, error) {
	facts, err := d.facts(ctx)
	if err != nil {
		return nil, err
	}
	// A dispatcher that lost its login could not store the results of its running calls.
	if len(facts.Connected) > 0 {
		return nil, fmt.Errorf("%w: these logins are in use, so none was dropped: %s. Wait until every replica with another secret has exited",
			protocol.ErrConflict, strings.Join(facts.Connected, ", "))
	}
	return facts.Logins, dbquery.DropLogins(ctx, d.ownerDSN.Reveal(), facts.Logins)
}
