package serve

import (
	"net/url"
	"regexp"
	"slices"
	"strings"

	"github.com/leasehold/leasehold/internal/config"
)

// secretsOf matches the settings of type config.Secret that a role reads. The console has the operator's role.
func secretsOf(role config.Role) *regexp.Regexp {
	own := map[config.Role]string{
		config.RoleWorker:     `DATABASE_ROLES_WORKER|WORKER`,
		config.RoleDispatcher: `DATABASE_ROLES_DISPATCHER|DATA_OPEN`,
		config.RoleReconciler: `DATABASE_ROLES_(RECONCILER|CALLBACK)|DATA_OPEN`,
		config.RoleOperator:   `DATABASE_ROLES_OPERATOR|CONSOLE`,
	}
	return regexp.MustCompile(`^` + config.EnvPrefix + `(DATA_SEAL|DATA_DIGEST|` + own[role] + `)_`)
}

// Environment divides the environment variables of `serve` among its child processes. The children inherit the user's
// own variables, as under `dev`. Otherwise the user's code would silently fall back to a default, for example for an
// approval limit or a database URL.
type Environment struct {
	// Variables are the NAME=VALUE pairs from [Database.Withhold].
	Variables []string
	// ToolsOnly names the variables that the user keeps from the processes that call no tool.
	ToolsOnly []string
	// Named are the variables that the configuration names. They may have Leasehold's prefix.
	Named []string
}

// Withhold returns as rest the variables of environ that child processes may get. It removes those that contain the
// secret, and those that would give Leasehold the database owner's login. withheld names the removed variables that
// lack the prefix LEASEHOLD_.
func (d *Database) Withhold(environ []string, secret Secret) (rest, withheld []string) {
	for _, pair := range environ {
		name, value, _ := strings.Cut(pair, "=")
		ours := strings.HasPrefix(name, config.EnvPrefix)
		ownersLogin := (ours || name == "PGPASSWORD") && d.hasOwnersLogin(name, value)
		switch {
		case !ownersLogin && !strings.Contains(value, secret.text.Reveal()):
			rest = append(rest, pair)
		case !ours:
			withheld = append(withheld, name)
		}
	}
	return rest, withheld
}

func (d *Database) hasOwnersLogin(name, value string) bool {
	inURL := strings.Contains(value, "://"+url.UserPassword(d.owner.User, d.owner.Password).String()+"@")
	// A simple password may also be the value of an unrelated variable.
	alone := value != "" && value == d.owner.Password && strings.Contains(name, "PASS")
	return value == d.ownerDSN.Reveal() || inURL || alone
}

// Workflows returns the environment of the app's workflows.
func (e Environment) Workflows() []string {
	return pick(e.Tools(), func(name string) bool { return !slices.Contains(e.ToolsOnly, name) })
}

// Tools returns the environment of the app's tools.
func (e Environment) Tools() []string {
	return pick(e.Variables, func(name string) bool { return isUsers(name) || slices.Contains(e.Named, name) })
}

// Role returns the environment of a role. secrets come from [config.Config.Export]. The console gets the same user
// variables as a worker, because both run the main function of the user's Go program.
func (e Environment) Role(role config.Role, secrets []string) []string {
	variables := e.Workflows()
	if role == config.RoleDispatcher || role == config.RoleReconciler {
		variables = e.Tools()
	}
	return append(variables, pick(secrets, secretsOf(role).MatchString)...)
}

// isUsers reports whether a variable belongs to the user's code, not to Leasehold's settings. The variables with the
// API's URL and token count as the user's, because that code may use the API client.
func isUsers(name string) bool {
	return !strings.HasPrefix(name, config.EnvPrefix) || name == config.ServerVariable || name == config.TokenVariable
}

// pick never returns nil, with which a command would inherit every variable.
func pick(environ []string, wanted func(name string) bool) []string {
	picked := []string{}
	for _, pair := range environ {
		if name, _, _ := strings.Cut(pair, "="); wanted(name) {
			picked = append(picked, pair)
		}
	}
	return picked
}
