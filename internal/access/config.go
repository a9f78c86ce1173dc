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

// Config configures authentication. The zero Config allows no access.
type Config struct {
	// Users sign in with a password.
	Users []User
	// Tokens authenticate programs.
	Tokens []Token
	// OIDC, if not nil, enables OpenID Connect login.
	OIDC *OIDC
	// CookieKeys encrypt sessions and have 32 bytes each. The first encrypts and all decrypt, so a
	// key is rotated by prepending a new one. Without keys, sessions end with the process.
	CookieKeys [][]byte
	// SessionLifetime is the fixed lifetime of a session. Zero means 8 hours.
	SessionLifetime time.Duration
	// PublicURL is the server's external URL, such as https://leasehold.example. Cookies are Secure
	// unless it is loopback HTTP.
	PublicURL string
	// TrustedProxies are the addresses and networks whose X-Forwarded-For header is used.
	TrustedProxies []string
	// Loopback, if it has a name, is the user assumed for local requests without a login. Use it
	// only with a loopback listener.
	Loopback Person
	Logger   *slog.Logger
	// Client makes the requests to the OpenID provider. Nil means a default client with a timeout.
	Client *http.Client
}

// User signs in with a password. Hash is argon2id or bcrypt ([HashPassword]).
type User struct {
	Name  string
	Role  Role
	Hash  string
	Scope Scope
}

// Token authenticates a program. SHA256 is the token's digest in hexadecimal.
type Token struct {
	Name   string
	Role   Role
	SHA256 string
	Scope  Scope
}

// OIDC configures an OpenID provider and maps its claims to users.
type OIDC struct {
	Issuer       string
	ClientID     string
	ClientSecret string
	// Scopes are requested in addition to openid.
	Scopes []string
	// NameClaim is the claim that names the user in the audit log. RoleClaim is a claim that holds a string or a list.
	// Roles maps that claim's values to roles. The highest role wins, and a user without a role is refused.
	NameClaim, RoleClaim string
	Roles                map[string]Role
	// TenantClaim, if set, is a string or list claim that limits a user to the tenants that it names. A user without a
	// tenant is refused. Neither rule applies to a user who has a value of RoleClaim that is in AllTenants.
	TenantClaim string
	AllTenants  []string
}

// ParseUsers parses one user per line: name, role, hash and optional limits, separated by spaces. It
// skips empty lines and lines that begin with #. Errors name the line and never quote a possible secret.
func ParseUsers(text string) (list []User, err error) {
	err = parseLines(text, "NAME ROLE HASH", func(name string, role Role, secret string, scope Scope) error {
		if role == Submitter {
			return errors.New("only a token can have the role submitter")
		}
		list = append(list, User{name, role, secret, scope})
		return checkHash(secret)
	})
	return list, err
}

// ParseTokens is like [ParseUsers] for lines of name, role and SHA-256.
func ParseTokens(text string) (list []Token, err error) {
	err = parseLines(text, "NAME ROLE SHA256", func(name string, role Role, secret string, scope Scope) error {
		list = append(list, Token{name, role, secret, scope})
		return checkDigest(secret)
	})
	return list, err
}

func parseLines(text, form string, f func(name string, role Role, secret string, scope Scope) error) error {
	var errs []error
	seen := map[string]bool{}
	n := 0
	for line := range strings.Lines(text) {
		n++
		line = strings.TrimSpace(line)
		if line == "" || line[0] == '#' {
			continue
		}
		fields := strings.Fields(line)
		if len(fields) < 3 {
			errs = append(errs, fmt.Errorf("line %d must be %s", n, form))
			continue
		}
		role, err := ParseRole(fields[1])
		var scope Scope
		if err == nil {
			scope, err = parseScope(role, fields[3:])
		}
		if err == nil {
			err = f(fields[0], role, fields[2], scope)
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

// ParseKeys parses one 32-byte base64 key per line, newest first.
func ParseKeys(text string) ([][]byte, error) {
	var keys [][]byte
	n := 0
	for line := range strings.Lines(text) {
		n++
		line = strings.TrimSpace(line)
		if line == "" || line[0] == '#' {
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

// Validate reports every invalid setting by its configuration key.
func (c Config) Validate() error {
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
		errs = append(errs, errors.New("public_url: must be a URL without a path or credentials, such as https://leasehold.example"))
	}
	if _, err := parseProxies(c.TrustedProxies); err != nil {
		errs = append(errs, err)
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
		if o.TenantClaim == "" && len(o.AllTenants) > 0 {
			errs = append(errs, errors.New("oidc.all_tenants: needs oidc.tenant_claim"))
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
