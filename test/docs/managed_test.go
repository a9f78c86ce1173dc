//go:build ci

package docs_test

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/leasehold/leasehold/internal/testutil/doctest"
	"github.com/leasehold/leasehold/test/lab/labtest"
)

const (
	productionPage = "../../docs/operations/production.md"
	databasePage   = "../../docs/operations/database.md"
	managedPage    = "../../docs/operations/managed.md"
)

// administered replaces each block of SQL with a command that runs it as the administrator.
func administered(text string) string {
	return doctest.Fence.ReplaceAllStringFunc(text, func(block string) string {
		if m := doctest.Fence.FindStringSubmatch(block); m[1] == "sql" {
			return shellBlock("psql \"$ADMINISTRATOR\" -v ON_ERROR_STOP=1 <<'SQL'\n" + m[3] + "SQL")
		}
		return block
	})
}

// managedEnviron has the administrator's DSN, and that of the owner from the page on production.
func managedEnviron(t *testing.T, server *labtest.Managed) []string {
	t.Helper()
	return append(userEnviron(t), "ADMINISTRATOR="+server.Login("postgres", labtest.Administrator),
		"DSN="+strings.Replace(server.Login("shop", "shop"), server.Password(), "choose%20one", 1))
}

// createShop is the SQL of the page on production.
func createShop(t *testing.T) string {
	t.Helper()
	introduction, _, _ := strings.Cut(doctest.Read(t, productionPage), "\n## ")
	return administered(introduction)
}

func TestDatabasePageRunsOnAManagedServer(t *testing.T) {
	t.Parallel()
	server, secrets := labtest.NewManaged(t, labtest.ManagedOptions{}), t.TempDir()
	if err := os.WriteFile(filepath.Join(secrets, "worker"), []byte(server.Password()), 0o600); err != nil {
		t.Fatal(err)
	}
	doctest.Run(t, administered(doctest.Section(t, databasePage, "The migrator"))+
		shellBlock(`psql "$ADMINISTRATOR" -c "ALTER ROLE migrator PASSWORD '$PASSWORD'"; leasehold migrate up`)+
		strings.ReplaceAll(doctest.Section(t, databasePage, "Roles and logins"), "/run/secrets", secrets)+
		shellBlock(`psql "$LEASEHOLD_DATABASE_DSN" -v ON_ERROR_STOP=1 -1 -f roles.sql; leasehold doctor --privileges
LEASEHOLD_DATABASE_DSN=$WORKER leasehold migrate status`),
		append(managedEnviron(t, server), "PASSWORD="+server.Password(),
			"LEASEHOLD_DATABASE_DSN="+server.DSN("migrator"), "WORKER="+server.Login("leasehold", "app_worker")))
}

func TestManagedPageRunsOnAServerWithoutWALFunctions(t *testing.T) {
	t.Parallel()
	server := labtest.NewManaged(t, labtest.ManagedOptions{WithoutWAL: true})
	// The last commands are those of the chart's Job and of a pod, with the settings of a cloud's values file.
	// A password stands in for the token.
	doctest.Run(t, createShop(t)+shellBlock(`export LEASEHOLD_DATABASE_DSN=$DSN`)+
		administered(doctest.Section(t, managedPage, "IAM logins")+doctest.Section(t, managedPage, "Running without a feature"))+
		shellBlock(`export LEASEHOLD_CONTRACT_DURABILITY=platform LEASEHOLD_CONTRACT_REOPEN=lossless LEASEHOLD_CONTRACT_PLATFORM_FENCES=true
export LEASEHOLD_CONTRACT_WITNESS_FILE=$PWD/witness LEASEHOLD_SECRET=$(openssl rand -hex 32)
leasehold serve setup; leasehold serve drop-logins; unset LEASEHOLD_SECRET
psql "$DSN" -c "ALTER ROLE \"leasehold-console\" PASSWORD 'db:5432/?token'"
echo '*:*:*:*:db\:5432/?token' >pgpass
export LEASEHOLD_DATABASE_DSN="postgres://leasehold-console@$ENDPOINT/shop?passfile=$PWD/pgpass"
leasehold migrate status --wait 1m; leasehold doctor; leasehold doctor --privileges`),
		append(managedEnviron(t, server), "ENDPOINT="+server.Endpoint.Address()))
}

func TestManagedPageInstallsTheWatchdog(t *testing.T) {
	t.Parallel()
	server := labtest.NewManaged(t, labtest.ManagedOptions{})
	introduction, _, _ := strings.Cut(doctest.Read(t, managedPage), "\n## ")
	doctest.Run(t, createShop(t)+administered(introduction)+shellBlock(`export LEASEHOLD_DATABASE_DSN=$DSN`)+
		administered(doctest.Section(t, managedPage, "IAM logins"))+
		shellBlock(`LEASEHOLD_SECRET=$(openssl rand -hex 32) leasehold serve setup
psql "$DSN" -Atc "SELECT 'disabled features: ' || cardinality(leasehold.disabled_features())"`)+"```text\ndisabled features: 0\n```\n",
		managedEnviron(t, server))
}

// Amazon RDS refuses the password of a role that inherits rds_iam. pg_hba.conf ignores the options of
// a membership, so the stand-in cannot imitate that.
func TestPrintedGrantDoesNotPassOnAnIAMLoginsRoles(t *testing.T) {
	t.Parallel()
	server := labtest.NewManaged(t, labtest.ManagedOptions{})
	server.Administer(`CREATE ROLE "app-worker" LOGIN IN ROLE rds_iam`)
	doctest.Run(t, createShop(t)+shellBlock(`export LEASEHOLD_DATABASE_DSN=$DSN
apply() { leasehold migrate roles --apply --without-watchdog --login worker=app-worker; }
psql "$ADMINISTRATOR" -v ON_ERROR_STOP=1 -c "$(apply 2>&1 | grep -o 'GRANT .*;')"
apply`), managedEnviron(t, server))
	const options = `SELECT (admin_option, inherit_option, set_option)::text FROM pg_auth_members
		WHERE member = 'shop'::regrole AND roleid = '"app-worker"'::regrole`
	if got := server.Administer(options); got != "(t,f,f)" {
		t.Errorf("ADMIN, INHERIT and SET of the owner's membership are %s", got)
	}
}
