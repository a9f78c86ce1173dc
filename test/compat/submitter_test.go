//go:build compat

package compat_test

import (
	"context"
	"strings"
	"testing"

	"github.com/jackc/pgx/v5"

	"github.com/leasehold/leasehold/internal/testutil/doctest"
	"github.com/leasehold/leasehold/internal/testutil/pgtest"
	"github.com/leasehold/leasehold/test/lab"
)

func TestUpgradeByTheDocumentedMigratorAddsTheSubmitter(t *testing.T) {
	t.Parallel()
	cluster, err := pgtest.StartServer(t.Context(), nil)
	check(t, err)
	t.Cleanup(func() { cluster.Stop(context.Background()) })
	exec := func(dsn, statements string) {
		t.Helper()
		conn, err := pgx.Connect(t.Context(), dsn)
		check(t, err)
		defer conn.Close(t.Context())
		for sql := range strings.SplitSeq(statements, ";") {
			_, err := conn.Exec(t.Context(), sql)
			check(t, err)
		}
	}
	run := func(programs *lab.Programs, login, args string) {
		t.Helper()
		environ := []string{"LEASEHOLD_DATABASE_DSN=" + cluster.DSN("leasehold", login), "PASSWORD=" + cluster.Password()}
		programs.Run(t, t.TempDir(), environ, "leasehold", strings.Fields(args)...).Must(t)
	}
	exec(database{cluster}.DSN("superuser"), doctest.Blocks(doctest.Read(t, "../../docs/operations/database.md"), "sql")[0]+
		"ALTER ROLE migrator PASSWORD '"+cluster.Password()+"'")
	run(released, "migrator", "migrate up")
	run(released, "migrator", "migrate roles --apply --login operator=ann --password-env ann=PASSWORD")

	run(current, "migrator", "migrate up")
	run(current, "migrator", "migrate roles --apply --login submitter=shop --password-env shop=PASSWORD")
	exec(cluster.DSN("leasehold", "shop"), `SELECT leasehold.submit_task('first', 'w', labels => '{"a": "b"}')`)
	run(released, "ann", "task show first")
	run(current, "ann", "doctor --privileges")
}
