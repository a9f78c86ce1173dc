package access

import (
	"encoding/base64"
	"errors"
	"fmt"
	"log/slog"
	"net/http"
	"net/url"
	"strings"
	"time"
)

// Config says who may come in. The zero Config lets in nobody.
type Config struct {
	// Users sign in with a password.
	Users []User
	// Tokens are what programs come with.
	Tokens []Token
	// OIDC, if not nil, lets in whom an OpenID provider knows.
	OIDC *OIDC
	// CookieKeys seal sessions, 32 bytes each: the first seals, all of them open, so
	// that a key is changed by putting a new one before it. None means a key of this
	// process alone: sessions end with it.
	CookieKeys [][]byte
	// SessionLifetime is how long a session lives, used or not; 0 means 8 h.
	SessionLifetime time.Duration
	// PublicURL is where browsers reach the server, such as https://leasehold.example.
	// Cookies are Secure unless it is a plain one of loopback.
	PublicURL string
	// TrustedProxies are the addresses and networks whose X-Forwarded-For header is used.
	TrustedProxies []string
	// Loopback, if its name is not empty, is the person that whoever uses this
	// machine is taken for, without a login. It is for a listener on loopback.
	Loopback Person
	Logger   *slog.Logger
	// Client asks the OpenID provider; nil means one with a time limit.
	Client *http.Client
}

// User signs in with a password. Hash is argon2id or bcrypt ([HashPassword]).
type User struct {
	Name string
	Role Role
	Hash string
}

// Token lets a program in. SHA256 is the digest of the token, in hexadecimal.
type Token struct {
	Name   string
	Role   Role
	SHA256 string
}

// OIDC says what to make of what an OpenID provider says about a person.
type OIDC struct {
	Issuer       string
	ClientID     string
	ClientSecret string
	// Scopes beside openid.
	Scopes []string
	// NameClaim names the claim that goes to the audit log, RoleClaim the one (a text
	// or a list) whose values Roles gives a role. The highest counts; a person without
	// any is refused.
	NameClaim, RoleClaim string
	Roles                map[string]Role
}

// ParseUsers reads one user a line: name, role and hash, separated by spaces. Empty
// lines and those that begin with # are passed over. An error names the line and
// never shows what might be a secret.
func ParseUsers(text string) (list []User, err error) {
	err = parseLines(text, "NAME ROLE HASH", func(name string, role Role, secret string) error {
		list = append(list, User{name, role, secret})
		return checkHash(secret)
	})
	return list, err
}

// ParseTokens reads one token a line: name, role and SHA-256, as [ParseUsers] does.
func ParseTokens(text string) (list []Token, err error) {
	err = parseLines(text, "NAME ROLE SHA256", func(name string, role Role, secret string) error {
		list = append(list, Token{name, role, secret})
		return checkDigest(secret)
	})
	return list, err
}

func parseLines(text, form string, f func(name string, role Role, secret string) error) error {
	var errs []error
	seen := map[string]bool{}
	n := 0
	for line := range strings.Lines(text) {
		n++
		if line = strings.TrimSpace(line); line == "" || line[0] == '#' {
			continue
		}
		fields := strings.Fields(line)
		if len(fields) != 3 {
			errs = append(errs, fmt.Errorf("line %d must be %s", n, form))
			continue
		}
		role, err := ParseRole(fields[1])
		if err == nil {
			err = f(fields[0], role, fields[2])
		}
		if err == nil && seen[fields[0]] {
			err = fmt.Errorf("%q is listed twice", fields[0])
		}
		seen[fields[0]] = true
		if err != nil {
			errs = append(errs, fmt.Errorf("line %d: %w", n, err))
		}
	}
	return errors.Join(errs...)
}

// ParseKeys reads one key of 32 bytes a line, in base64, the newest first.
func ParseKeys(text string) ([][]byte, error) {
	var keys [][]byte
	n := 0
	for line := range strings.Lines(text) {
		n++
		if line = strings.TrimSpace(line); line == "" || line[0] == '#' {
			continue
		}
		key, err := base64.StdEncoding.DecodeString(line)
		if err != nil || len(key) != keySize {
			return nil, fmt.Errorf("line %d must be a key of %d bytes in base64", n, keySize)
		}
		keys = append(keys, key)
	}
	return keys, nil
}

// validate names what is wrong, by the names of the configuration's keys.
func (c Config) validate() error {
	var errs []error
	for _, u := range c.Users {
		if err := checkHash(u.Hash); err != nil {
			errs = append(errs, fmt.Errorf("users: %q: %w", u.Name, err))
		}
	}
	for _, t := range c.Tokens {
		if err := checkDigest(t.SHA256); err != nil {
			errs = append(errs, fmt.Errorf("tokens: %q: %w", t.Name, err))
		}
	}
	for _, k := range c.CookieKeys {
		if len(k) != keySize {
			errs = append(errs, fmt.Errorf("cookie_keys: a key must have %d bytes, not %d", len(k), keySize))
		}
	}
	if c.SessionLifetime < time.Minute {
		errs = append(errs, fmt.Errorf("session_lifetime: must be at least 1m, not %s", c.SessionLifetime))
	}
	if c.PublicURL != "" && !isSite(c.PublicURL) {
		errs = append(errs, fmt.Errorf("public_url: must be a URL such as https://leasehold.example, not %q", c.PublicURL))
	}
	if o := c.OIDC; o != nil {
		if u, err := url.Parse(o.Issuer); err != nil || u.Host == "" || u.Scheme != "https" && !isLoopback(u.Hostname()) {
			errs = append(errs, fmt.Errorf("oidc.issuer: must be an https URL, not %q", o.Issuer))
		}
		if o.ClientID == "" {
			errs = append(errs, errors.New("oidc.client_id: must be given"))
		}
		if len(o.Roles) == 0 {
			errs = append(errs, errors.New("oidc: no roles are assigned: set oidc.viewers, oidc.operators or oidc.admins"))
		}
		if c.PublicURL == "" {
			errs = append(errs, errors.New("public_url: must be given with oidc, which needs a redirect URL"))
		}
	}
	return errors.Join(errs...)
}

func isSite(s string) bool {
	u, err := url.Parse(s)
	return err == nil && u.Host != "" && (u.Scheme == "https" || u.Scheme == "http") &&
		(u.Path == "" || u.Path == "/") && u.RawQuery == "" && u.User == nil
}
