package serve

import (
	"net/url"
	"regexp"
	"slices"
	"strings"

	"github.com/leasehold/leasehold/internal/config"
)

var (
	// commonVariables set up a process, its runtime and its way to the network. Every child gets them.
	commonVariables = regexp.MustCompile(`^(PATH|HOME|USER|LOGNAME|HOSTNAME|TMPDIR|TZ|LANG|LC_[A-Z]+|LD_(LIBRARY_PATH|PRELOAD)|` +
		`VIRTUAL_ENV|CONDA_PREFIX|PYTHON[A-Z0-9]+|GO(GC|MEMLIMIT|MAXPROCS|DEBUG|TRACEBACK)|` +
		`SSL_CERT_(FILE|DIR)|REQUESTS_CA_BUNDLE|(?i:(HTTPS?|NO)_PROXY)|OTEL_\w+)$`)
	// roleVariables lead the roles to the database and to the witness.
	roleVariables = regexp.MustCompile(`^(PG(HOST|PORT|SSL[A-Z]+|CONNECT_TIMEOUT|TARGETSESSIONATTRS|CHANNELBINDING|REQUIREAUTH)|` +
		`KUBECONFIG|KUBERNETES_SERVICE_\w+)$`)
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

// Environment divides the variables of `serve` among its children. Each is a NAME=VALUE pair.
type Environment struct {
	// Variables come from [Database.Withhold].
	Variables []string
	// Shared names the variables that the user passes to every child.
	Shared []string
	// OfTools names the variables that the tool entries read.
	OfTools []string
	// LinkedTools says that the user's own Go code calls the outside world, and may read any variable.
	LinkedTools bool
}

// Withhold removes the variables with the secret or with the owner's login, which no child gets.
// It names those of them that are not Leasehold's own.
func (d *Database) Withhold(environ []string, secret Secret) (rest, withheld []string) {
	for _, pair := range environ {
		name, value, _ := strings.Cut(pair, "=")
		switch {
		case !strings.Contains(value, secret.text.Reveal()) && !d.hasOwnersLogin(name, value):
			rest = append(rest, pair)
		case !strings.HasPrefix(name, config.EnvPrefix):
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
func (e Environment) Workflows() []string { return pick(e.Variables, e.isCommon) }

// Tools returns the environment of the app's tools.
func (e Environment) Tools() []string {
	return pick(e.Variables, func(name string) bool { return e.isCommon(name) || isUsers(name) })
}

// Role returns the environment of a role. secrets come from [config.Config.Export].
func (e Environment) Role(role config.Role, secrets []string) []string {
	sends := role == config.RoleDispatcher || role == config.RoleReconciler
	variables := pick(e.Variables, func(name string) bool {
		ofTools := slices.Contains(e.OfTools, name) || e.LinkedTools && isUsers(name)
		return e.isCommon(name) || roleVariables.MatchString(name) || sends && ofTools
	})
	return append(variables, pick(secrets, secretsOf(role).MatchString)...)
}

// OnlyForTools names the variables that the tools get and the workflows do not.
func (e Environment) OnlyForTools() (names []string) {
	for _, pair := range e.Tools() {
		if name, _, _ := strings.Cut(pair, "="); !e.isCommon(name) {
			names = append(names, name)
		}
	}
	slices.Sort(names)
	return names
}

func (e Environment) isCommon(name string) bool {
	return slices.Contains(e.Shared, name) || commonVariables.MatchString(name)
}

// isUsers reports whether a variable is none of Leasehold's settings. A tool may use the client's.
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
