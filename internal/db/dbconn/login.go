package dbconn

import (
	"cmp"
	"errors"
	"io"
	"net"
	"net/url"
	"regexp"
	"slices"
	"strings"

	"github.com/jackc/pgx/v5/pgconn"
)

// Login is what a connection string says about who connects to which database.
type Login struct{ User, Password, Database string }

// LoginOf returns the login of dsn, including what the PG* variables add to it.
func LoginOf(dsn string) (Login, error) {
	c, err := Parse(dsn)
	if err != nil {
		return Login{}, err
	}
	return Login{c.User, c.Password, cmp.Or(c.Database, c.User)}, nil
}

var (
	urlParts    = regexp.MustCompile(`^(postgres(?:ql)?://)(?:[^/]*@)?([^/?]*)[^?]*\??(.*)$`)
	keywordPair = regexp.MustCompile(`([^\s=]+)\s*=\s*(?:'(?:\\.|[^'\\])*'|(?:\\.|[^\s\\])*)`)
	loginKeys   = regexp.MustCompile(`^(user|password|passfile|dbname|database)\s*=`)
)

// DSN returns a connection string with this login, and with the hosts and options of a valid dsn.
// Nothing of dsn's own login remains in it.
func (l Login) DSN(dsn string) string {
	if m := urlParts.FindStringSubmatch(dsn); m != nil {
		options := slices.DeleteFunc(strings.Split(m[3], "&"), loginKeys.MatchString)
		return m[1] + url.UserPassword(l.User, l.Password).String() + "@" + m[2] + "/" + url.PathEscape(l.Database) + "?" + strings.Join(options, "&")
	}
	quote := func(value string) string { return "'" + strings.NewReplacer(`\`, `\\`, `'`, `\'`).Replace(value) + "'" }
	options := slices.DeleteFunc(keywordPair.FindAllString(dsn, -1), loginKeys.MatchString)
	return strings.Join(append([]string{"user=" + quote(l.User), "password=" + quote(l.Password), "dbname=" + quote(l.Database)}, options...), " ")
}

// IsUnavailable reports whether err says that the server is away, restarting or full, so that waiting can help.
func IsUnavailable(err error) bool {
	if refused, ok := errors.AsType[*pgconn.PgError](err); ok {
		return strings.HasPrefix(refused.Code, "57P0") || refused.Code == "53300"
	}
	_, network := errors.AsType[net.Error](err)
	return network || errors.Is(err, io.EOF) || errors.Is(err, io.ErrUnexpectedEOF)
}

// IsLoginRefused reports whether err says that the server does not know the role, or has refused its password.
func IsLoginRefused(err error) bool {
	refused, ok := errors.AsType[*pgconn.PgError](err)
	return ok && strings.HasPrefix(refused.Code, "28")
}

var escapedCharacter = regexp.MustCompile(`\\(.)`)

// Option returns an option of a valid dsn, or "".
func Option(dsn, key string) string {
	_, value := ReplaceOption(dsn, key, "")
	return value
}

// ReplaceOption returns dsn with the option key set to value, and also returns the option's old value. It does not add
// a missing option. dsn must be valid, and value must need no quoting.
func ReplaceOption(dsn, key, value string) (replaced, old string) {
	if m := urlParts.FindStringSubmatch(dsn); m != nil {
		options := strings.Split(m[3], "&")
		for i, option := range options {
			if escaped, found := strings.CutPrefix(option, key+"="); found {
				old, _ = url.PathUnescape(escaped)
				options[i] = key + "=" + value
			}
		}
		return strings.TrimSuffix(dsn, m[3]) + strings.Join(options, "&"), old
	}
	replaced = keywordPair.ReplaceAllStringFunc(dsn, func(pair string) string {
		name, quoted, _ := strings.Cut(pair, "=")
		if strings.TrimSpace(name) != key {
			return pair
		}
		old = escapedCharacter.ReplaceAllString(strings.Trim(quoted, " '"), "$1")
		return key + "=" + value
	})
	return replaced, old
}
