package config

import (
	"errors"
	"fmt"

	"github.com/leasehold/leasehold/internal/db/dbconn"
	"github.com/leasehold/leasehold/internal/text/document"
)

// Role is a kind of process and its database role.
type Role string

// The roles.
const (
	RoleWorker     Role = "worker"
	RoleDispatcher Role = "dispatcher"
	RoleReconciler Role = "reconciler"
	// RoleCallback is not a process. The reconciler uses it to record callbacks.
	RoleCallback Role = "callback"
	RoleOperator Role = "operator"
	RoleMigrator Role = "migrator"
)

// The default addresses differ, so that three processes on one machine can share a file.
const (
	defaultWorkerListen     = "127.0.0.1:9101"
	defaultDispatcherListen = "127.0.0.1:9102"
	defaultReconcilerListen = "127.0.0.1:9103"
)

// ErrNoDSN means that neither dsn nor dsn_file is set for the role.
var ErrNoDSN = errors.New("no connection string")

// ResolveDSN returns the role's connection string, reading it from a file if needed. Call it for
// each new connection to pick up a rotated secret.
func (d Database) ResolveDSN(role Role) (Secret, error) {
	own, section := d.Roles.of(role)
	if !own.DSN.IsZero() || own.DSNFile != "" {
		return own.resolve(section)
	}
	if role == RoleCallback {
		// Do not fall back to database.dsn. An attacker who compromised the callback listener would
		// get the reconciler's privileges.
		return Secret{}, fmt.Errorf("%w for callbacks: set %s.dsn or %s.dsn_file", ErrNoDSN, section, section)
	}
	general := RoleDSN{DSN: d.DSN, DSNFile: d.DSNFile}
	if general.DSN.IsZero() && general.DSNFile == "" {
		return Secret{}, fmt.Errorf("%w for the %s: set database.dsn (%s), database.dsn_file or %s.dsn",
			ErrNoDSN, role, envName("database.dsn"), section)
	}
	return general.resolve("database")
}

func (r DatabaseRoles) of(role Role) (RoleDSN, string) {
	section := "database.roles." + string(role)
	switch role {
	case RoleWorker:
		return r.Worker, section
	case RoleDispatcher:
		return r.Dispatcher, section
	case RoleReconciler:
		return r.Reconciler, section
	case RoleCallback:
		return r.Callback, section
	case RoleOperator:
		return r.Operator, section
	case RoleMigrator:
		return r.Migrator, section
	}
	return RoleDSN{}, section
}

func (r RoleDSN) resolve(section string) (Secret, error) {
	if r.DSNFile == "" {
		return NewSecret(dbconn.Trim(r.DSN.Reveal())), checkDSN(section+".dsn", r.DSN.Reveal())
	}
	b, err := document.ReadFile(r.DSNFile)
	if err != nil && dbconn.ResemblesDSN(r.DSNFile) {
		return Secret{}, fmt.Errorf("%s.dsn_file: cannot be read; it takes a file's name, and %s.dsn a connection string", section, section)
	}
	if err != nil {
		return Secret{}, fmt.Errorf("%s.dsn_file: %w", section, err)
	}
	text := dbconn.Trim(string(b))
	if text == "" {
		return Secret{}, fmt.Errorf("%s.dsn_file: %s is empty", section, r.DSNFile)
	}
	return NewSecret(text), checkDSN(section+".dsn_file", text)
}

// Address returns where role's admin server listens.
func (h HTTP) Address(role Role) string {
	if h.Listen != "" {
		return h.Listen
	}
	switch role {
	case RoleWorker:
		return defaultWorkerListen
	case RoleDispatcher:
		return defaultDispatcherListen
	case RoleReconciler:
		return defaultReconcilerListen
	case RoleCallback, RoleOperator, RoleMigrator:
	}
	return "127.0.0.1:0"
}
