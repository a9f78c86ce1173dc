package config

import (
	"fmt"
	"regexp"
)

// splitPassword matches a URL whose password has an unescaped @ or /. The rest of such a password would be parsed as
// the host, the database or a parameter name. An @ in a plain database name or in a parameter's value is valid.
var splitPassword = regexp.MustCompile(`^postgres(?:ql)?://(?:` +
	`[^@/]*@[^/?]*(?:@|\?[^=]*@)|` + // in the host, or a parameter name
	`[^/]*:[^/]*/[^?]*@[^?]*[:/]|` + // in the database, and followed by a port or path
	`[^@/:\[]*:[^@/,]*[^@/,0-9][^@/,]*/.*@)`) // the start of the password is in the port's place

// checkDSN refuses a connection string that would send a part of its password to a DNS or database server.
func checkDSN(key, dsn string) error {
	if splitPassword.MatchString(dsn) {
		return fmt.Errorf("%s: the user name or password has an unescaped @ or /: write them as %%40 and %%2F", key)
	}
	return nil
}
