//go:build ci

package migrations_test

import (
	"fmt"
	"regexp"
	"strings"
	"testing"

	"github.com/jackc/pgx/v5"

	"github.com/leasehold/leasehold/internal/testutil/pgtest"
	"github.com/leasehold/leasehold/migrations"
)

func TestLoginsOfOneInstallationCannotReachAnother(t *testing.T) {
	t.Parallel()
	server := pgtest.NewOwned(t)
	without := migrations.Without{Watchdog: true}
	addOperator := func(database string) error {
		logins := []migrations.Login{{Name: database + "_operator", Group: "operator", Password: server.Password()}}
		_, err := without.ApplyRoles(t.Context(), server.DSN(database, "shop"), logins)
		return err
	}
	migrate := func(database string) error {
		_, err := migrations.Up(t.Context(), server.DSN(database, "shop"), migrations.Options{Without: without, Repair: true})
		return err
	}
	must := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	cure := func(refusal error) {
		t.Helper()
		advice := regexp.MustCompile(`several installations.*as an administrator, run: (.*;)`).FindStringSubmatch(fmt.Sprint(refusal))
		if advice == nil {
			t.Fatalf("got %v, want a refusal with its cure", refusal)
		}
		server.Administer(t, advice[1])
	}
	wantAdmitted := func(database, want string) {
		t.Helper()
		var admitted []string
		for _, login := range []string{"reports", "shop_operator", "staging_operator"} {
			if conn, err := pgx.Connect(t.Context(), server.DSN(database, login)); err == nil {
				admitted = append(admitted, login)
				must(conn.Close(t.Context()))
			}
		}
		if got := strings.Join(admitted, " "); got != want {
			t.Errorf("%s admits %q, want %q", database, got, want)
		}
	}

	// One installation changes nothing for another application, and neither does a backup beside it.
	server.Administer(t, "CREATE ROLE reports LOGIN PASSWORD '"+server.Password()+"'")
	must(migrate("shop"))
	must(addOperator("shop"))
	server.Administer(t, "CREATE DATABASE backup TEMPLATE shop")
	must(migrate("shop"))
	must(addOperator("shop"))
	wantAdmitted("shop", "reports shop_operator")

	server.Administer(t, "DROP DATABASE backup", "CREATE DATABASE staging OWNER shop")
	cure(migrate("staging"))
	must(migrate("staging"))
	refusal := addOperator("staging")
	wantAdmitted("shop", "reports shop_operator")
	cure(refusal)
	must(addOperator("staging"))
	wantAdmitted("shop", "reports shop_operator")
	wantAdmitted("staging", "reports staging_operator")

	// A grant to a group role is as wide as one to PUBLIC.
	server.Administer(t, "GRANT CONNECT ON DATABASE shop TO leasehold_operator")
	cure(migrate("shop"))
	wantAdmitted("shop", "reports shop_operator")

	// If no other login needs the grant, a new installation revokes it.
	server.Administer(t, "ALTER ROLE reports NOLOGIN", "CREATE DATABASE third OWNER shop")
	must(migrate("third"))
	wantAdmitted("third", "")
}
