//go:build release

package docs_test

import (
	"context"
	"fmt"
	"regexp"
	"strings"
	"testing"

	"github.com/jackc/pgx/v5"

	"github.com/leasehold/leasehold/internal/db/localpg"
	"github.com/leasehold/leasehold/internal/testutil/doctest"
	"github.com/leasehold/leasehold/internal/testutil/pgtest"
	"github.com/leasehold/leasehold/migrations"
	"github.com/leasehold/leasehold/pkg/protocol"
	"github.com/leasehold/leasehold/pkg/store"

	"github.com/leasehold/leasehold/test/lab"
)

// newServerFor sets up a server as the database guide says, with the name and logins of db. It
// returns the migrator's DSN.
func newServerFor(t *testing.T, db *pgtest.DB) string {
	t.Helper()
	cluster, err := pgtest.StartServer(t.Context(), nil)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { cluster.Stop(context.Background()) })
	admin, err := pgx.Connect(t.Context(), cluster.DSN("postgres", localpg.Superuser))
	if err != nil {
		t.Fatal(err)
	}
	defer admin.Close(t.Context())
	guide := doctest.Blocks(doctest.Read(t, "../../docs/operations/database.md"), "sql")[0]
	for sql := range strings.SplitSeq(guide+fmt.Sprintf(`ALTER DATABASE leasehold RENAME TO %s; ALTER ROLE migrator PASSWORD '%s';
		ALTER ROLE %s PASSWORD '%s'`, db.Name, cluster.Password(), localpg.Superuser, db.Cluster.Password()), ";") {
		if _, err := admin.Exec(t.Context(), sql); err != nil {
			t.Fatalf("%s: %v", sql, err)
		}
	}
	logins := make([]migrations.Login, 0, len(pgtest.Roles()))
	for _, role := range pgtest.Roles() {
		logins = append(logins, migrations.Login{Name: "test_" + role, Group: role, Password: db.Cluster.Password()})
	}
	dsn := cluster.DSN(db.Name, "migrator")
	if _, err := migrations.ApplyRoles(t.Context(), dsn, logins); err != nil {
		t.Fatal(err)
	}
	return dsn
}

func TestDumpAndRestoreRunbookLosesNothing(t *testing.T) {
	t.Parallel()
	db := pgtest.NewPrivate(t, nil)
	r := newSite(t, db, newServerFor(t, db))
	r.runTask("before")
	// The old server's WAL position must be ahead of the new one's.
	for range 8 {
		r.w.Exec(`SELECT pg_logical_emit_message(false, 'test', ''), pg_switch_wal()`)
	}
	for _, p := range r.processes {
		p.Ready().MayEnd().Terminate()
		p.Wait()
	}
	waiting := r.w.Submit(store.NewTask{Input: lab.Chain("mail", 1)})
	printed := r.run(doctest.Section(t, "../../docs/operations/moving.md", "Dump and restore"))
	closedAt := regexp.MustCompile(`last heartbeat: (\d+)`).FindStringSubmatch(printed)[1]
	r.run("```sh\nleasehold failover acknowledge --fenced --reason move --closed-at " + closedAt + "\nleasehold doctor\n```\n")
	r.start()
	r.w.UntilRun(waiting, protocol.RunSucceeded)
	r.runTask("after")
}
