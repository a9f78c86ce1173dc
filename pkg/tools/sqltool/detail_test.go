package sqltool_test

import (
	"strings"
	"testing"
)

func TestOwnDetailHasSQLStateWithoutMessage(t *testing.T) {
	t.Parallel()
	made := newDatabase(t).tool(t, `SELECT to_jsonb((@request::jsonb ->> 'name')::int)`, nil)
	o := made.Call(t.Context(), request(`{"name":"Ann"}`))
	if !strings.Contains(o.Detail, "Ann") || o.OwnDetail != "rolled back: SQLSTATE 22P02" {
		t.Errorf("detail %q, own detail %q", o.Detail, o.OwnDetail)
	}
}
