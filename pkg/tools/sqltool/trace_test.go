package sqltool_test

import (
	"strings"
	"testing"

	"github.com/leasehold/leasehold/pkg/tools"
)

// said records the query text that the server received.
const said = `INSERT INTO heard SELECT current_query() RETURNING to_jsonb(@request::jsonb->>'account')`

func TestStatementCarriesOnlyValidTraceparent(t *testing.T) {
	t.Parallel()
	const parent = "00-0af7651916cd43dd8448eb211c80319c-b7ad6b7169203331-01"
	db := newDatabase(t)
	db.do(t, `CREATE TABLE heard (query text)`)
	for _, tt := range []struct{ name, statement, given, want string }{
		{"traced", said, parent, "\n/*traceparent='" + parent + "'*/"},
		{"not traced", said, "", ""},
		{"after a comment", said + " -- as it is", parent, "\n/*traceparent='" + parent + "'*/"},
		{"after a semicolon", said + ";", parent, "\n/*traceparent='" + parent + "'*/"},
		{"a text that would end the comment", said, "00-*/; DROP TABLE accounts; /*", ""},
		{"more than a traceparent", said, parent + "'*/ RETURNING '{}'::jsonb --", ""},
	} {
		t.Run(tt.name, func(t *testing.T) {
			db.do(t, `DELETE FROM heard`)
			db.do(t, `DELETE FROM leasehold_effects`)
			req := request(one)
			req.TraceParent = tt.given
			mustBe(t, db.tool(t, tt.statement, nil).Call(t.Context(), req), tools.Succeeded)
			var heard string
			if err := db.QueryRow(t.Context(), `SELECT query FROM heard`).Scan(&heard); err != nil {
				t.Fatal(err)
			}
			_, after, found := strings.Cut(heard, "->>'account')")
			after = strings.TrimPrefix(strings.TrimPrefix(after, " -- as it is"), ";")
			if !found || after != tt.want {
				t.Errorf("the server heard %q, want it to end in %q", heard, tt.want)
			}
		})
	}
}
