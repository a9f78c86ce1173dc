package migrations

import (
	_ "embed"
	"strings"
)

//go:embed separation.sql
var separationSQL string

// separation returns the script that keeps the installations of one server apart. logins must be valid, so that their names
// need no escaping.
func separation(logins []Login) script {
	names := make([]string, len(logins))
	for i, l := range logins {
		names[i] = `"` + l.Name + `"`
	}
	const declaration = "v_ours     text[] := "
	return script{name: "separation.sql", text: strings.Replace(separationSQL, declaration+"'{}'", declaration+"'{"+strings.Join(names, ",")+"}'", 1)}
}
