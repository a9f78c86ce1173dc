package sqltool_test

import (
	"testing"

	"github.com/leasehold/leasehold/internal/testutil/doctest"
	"github.com/leasehold/leasehold/pkg/tools"
	"github.com/leasehold/leasehold/pkg/tools/sqltool"
)

func pages(t *testing.T) string {
	t.Helper()
	return doctest.Read(t, "../../../docs/reference/tools/sql.md", "../../../docs/guides/fencing.md")
}

func TestDocsStatementAndTablesWork(t *testing.T) {
	t.Parallel()
	sql := doctest.Blocks(pages(t), "sql")
	if len(sql) != 2 || sql[0] != sqltool.DDL {
		t.Fatalf("the docs have %d blocks of SQL, the first of which must be the table of records", len(sql))
	}
	db := newDatabase(t)
	for _, made := range doctest.Tools(t, pages(t), sqltool.Kind) {
		cfg := decode(t, made.Config)
		if _, err := sqltool.Factory().Describe(cfg); err != nil {
			t.Errorf("tool %s: %v", made.Name, err)
		}
		tool := db.tool(t, cfg.Statement, func(c *sqltool.Config) { c.RequireRow = cfg.RequireRow })
		mustBe(t, tool.Call(t.Context(), request(`{"account":"nobody","amount":1}`)), tools.Rejected)
		mustBe(t, tool.Call(t.Context(), request(one)), tools.Succeeded)
	}
	if n := db.number(t, debits); n != 1 {
		t.Errorf("debited %d", n)
	}
}

func TestDocsHighWaterMarkRejectsOlderFence(t *testing.T) {
	t.Parallel()
	db := newDatabase(t)
	db.do(t, doctest.Blocks(pages(t), "sql")[1])
	const first, second = "'00000000-0000-4000-8000-00000000000a'", "'00000000-0000-4000-8000-00000000000b'"
	for _, step := range []struct {
		name, args string
		refused    bool
	}{
		{"the first", "1," + first + ",1", false},
		{"a newer epoch", "1," + first + ",3", false},
		{"the same epoch again", "1," + first + ",3", false},
		{"an older epoch", "1," + first + ",2", true},
		{"the next run begins at 1", "1," + second + ",1", false},
		{"the run before it", "1," + first + ",9", true},
		{"the next life of the ledger", "2," + second + ",1", false},
		{"the life before it", "1," + second + ",9", true},
	} {
		_, err := db.Exec(t.Context(), `SELECT advance_high_water('vm-1',`+step.args+`)`)
		if (err != nil) != step.refused {
			t.Errorf("%s: %v", step.name, err)
		}
	}
	if _, err := db.Exec(t.Context(), `SELECT advance_high_water('vm-2',1,`+first+`,1)`); err != nil {
		t.Errorf("another resource: %v", err)
	}
}
