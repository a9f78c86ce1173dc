package migrations_test

import (
	"testing"

	"github.com/leasehold/leasehold/migrations"
)

func TestFailedHandoverLeavesThePreviousReleaseWorking(t *testing.T) {
	t.Parallel()
	dsn := database(t)
	conn := connect(t, dsn)
	old := files(map[string]string{"functions/b.sql": function("f() RETURNS bigint", "SELECT count(what) FROM leasehold.log")})
	if _, err := (migrations.Release{Files: old, Protocol: 1, Minimum: 1}).Up(t.Context(), dsn); err != nil {
		t.Fatal(err)
	}
	handover := func(functions string) migrations.Release {
		return migrations.Release{Protocol: 2, Minimum: 2, Files: files(map[string]string{
			"schema/0002_add.sql":  "-- +goose Up\nALTER TABLE leasehold.log ADD n int;",
			"schema/0003_drop.sql": "-- +goose Up\nALTER TABLE leasehold.log DROP what;\n-- +goose Down\nALTER TABLE leasehold.log ADD what text;",
			"functions/b.sql":      functions,
		})}
	}

	if _, err := handover("SELECT 1/0;").Up(t.Context(), dsn); err == nil {
		t.Fatal("Up has installed broken functions")
	}
	mustExec(t, conn, "SELECT leasehold.f(), (SELECT count(n) FROM leasehold.log)")

	next := handover(function("f() RETURNS bigint", "SELECT count(n) FROM leasehold.log"))
	report, err := next.Up(t.Context(), dsn)
	if err != nil || report.From != 2 || report.To != 3 || len(report.Applied) != 1 || report.Applied[0].Name != "0003_drop.sql" {
		t.Fatalf("Up = %+v, %v", report, err)
	}
	if state, err := next.Status(t.Context(), dsn); err != nil || !state.Current() {
		t.Errorf("Status = %+v, %v", state, err)
	}
	if query[bool](t, conn, "SELECT EXISTS (SELECT FROM information_schema.columns WHERE table_name = 'log' AND column_name = 'what')") {
		t.Error("the column was not dropped")
	}
}
