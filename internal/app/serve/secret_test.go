package serve

import (
	"reflect"
	"strings"
	"testing"

	"github.com/leasehold/leasehold/internal/config"
)

var example = Secret{config.NewSecret(strings.Repeat("0123456789abcdef", 2))}

// Other values would lock out the users and the older replicas of an installation that upgrades.
func TestDerivedCredentialsNeverChange(t *testing.T) {
	t.Parallel()
	if c := example.Credentials(); c.Password != "54105b08aaa4d505dc308896fa699a2d" || c.Token != "lsh_deecd0f80c6509ec4b00e5a0fb1c8143b7ad6829fdc7e050" {
		t.Errorf("the credentials are %+v", c)
	}
	d, err := NewDatabase(config.Database{DSN: config.NewSecret("postgres://owner@db/shop?sslmode=verify-full")}, example)
	if err != nil {
		t.Fatal(err)
	}
	if dsn := d.Roles.Worker.DSN.Reveal(); !strings.Contains(dsn, "//lh_8d9001d3_e228d13c_worker:bf2ff478c1b58bf3b6f627860723c507c2a4eddf3033c3d4@") {
		t.Errorf("the worker connects with %s", dsn)
	}
}

func TestConsoleKeepsConfiguredUsersAndAgreesAcrossReplicas(t *testing.T) {
	t.Parallel()
	complete := func(c config.Console) config.Console {
		if err := example.CompleteConsole(&c); err != nil {
			t.Fatal(err)
		}
		return c
	}
	own := config.Console{Users: config.NewSecret("support viewer HASH"), Tokens: config.NewSecret("app viewer DIGEST")}
	first := complete(own)
	if !strings.HasPrefix(first.Users.Reveal(), "support viewer HASH\nadmin admin ") || first.Tokens != own.Tokens {
		t.Errorf("users %q, tokens %q", first.Users.Reveal(), first.Tokens.Reveal())
	}
	if second := complete(own); second.Users.Reveal() != first.Users.Reveal() || second.CookieKeys.Reveal() != first.CookieKeys.Reveal() {
		t.Error("a session of one replica is not valid at another")
	}
	if !complete(config.Console{OIDC: config.ConsoleOIDC{Issuer: "https://id.example"}}).Users.IsZero() {
		t.Error("a password bypasses the identity provider")
	}
}

func TestEverySecretSettingReachesARole(t *testing.T) {
	t.Parallel()
	for _, name := range secretVariables(reflect.TypeFor[config.Config](), "LEASEHOLD") {
		var holders int
		for _, role := range []config.Role{config.RoleWorker, config.RoleDispatcher, config.RoleReconciler, config.RoleOperator} {
			holders += len(Environment{}.Role(role, []string{name + "=x"}))
		}
		onlyForServe := name == "LEASEHOLD_DATABASE_DSN" || name == "LEASEHOLD_DATABASE_LOGIN_DSN" || strings.Contains(name, "MIGRATOR")
		if onlyForServe != (holders == 0) {
			t.Errorf("%d roles get %s", holders, name)
		}
	}
}

func secretVariables(t reflect.Type, name string) (names []string) {
	if t == reflect.TypeFor[config.Secret]() {
		return []string{name}
	}
	if t.Kind() == reflect.Struct {
		for f := range t.Fields() {
			names = append(names, secretVariables(f.Type, name+"_"+strings.ToUpper(f.Tag.Get("yaml")))...)
		}
	}
	return names
}
