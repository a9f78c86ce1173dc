package httptool

import (
	"fmt"
	"net/http"
	"net/url"
	"slices"
	"strings"
	"time"

	"github.com/leasehold/leasehold/pkg/tools/internal/secret"
)

// Auth configures the Authorization header. Set at most one method.
type Auth struct {
	Basic  *Basic  `yaml:"basic"`
	Bearer *Bearer `yaml:"bearer"`
	OAuth2 *OAuth2 `yaml:"oauth2"`
}

// Basic is a name and a password (RFC 7617).
type Basic struct {
	Username     string `yaml:"username"`
	PasswordEnv  string `yaml:"password_env"`
	PasswordFile string `yaml:"password_file"`
}

// Bearer is an externally managed token (RFC 6750).
type Bearer struct {
	TokenEnv  string `yaml:"token_env"`
	TokenFile string `yaml:"token_file"`
}

// OAuth2 configures the client credentials grant (RFC 6749, section 4.4).
type OAuth2 struct {
	TokenURL         string   `yaml:"token_url"`
	ClientID         string   `yaml:"client_id"`
	ClientSecretEnv  string   `yaml:"client_secret_env"`
	ClientSecretFile string   `yaml:"client_secret_file"`
	Scopes           []string `yaml:"scopes"`
	Audience         string   `yaml:"audience"`
	// AuthStyle is how credentials are sent: "header" (the default) or "params".
	AuthStyle string `yaml:"auth_style"`
	// Timeout bounds one request for a token; 0 means 5s.
	Timeout time.Duration `yaml:"timeout"`
}

const (
	styleHeader = "header"
	styleParams = "params"

	tokenTimeout = 5 * time.Second
)

// auth checks cfg.Auth and returns how to make an identity of it; nil if there is
// none. It opens nothing.
func (c *checker) auth(cfg *Config) func(known *secret.Redactor, courier http.RoundTripper) identity {
	var kinds []string
	var made func(*secret.Redactor, http.RoundTripper) identity
	if b := cfg.Auth.Basic; b != nil {
		kinds = append(kinds, "basic")
		made = c.basic(*b)
	}
	if b := cfg.Auth.Bearer; b != nil {
		kinds = append(kinds, "bearer")
		made = c.bearer(*b)
	}
	if o := cfg.Auth.OAuth2; o != nil {
		kinds = append(kinds, "oauth2")
		made = c.oauth2(*o)
	}
	if len(kinds) > 1 {
		c.refuse("auth", "has %s: a request has one Authorization header", strings.Join(kinds, " and "))
	}
	c.ownHeaders(cfg, len(kinds) > 0)
	return made
}

// ownHeaders refuses headers that would contradict auth, or tell the tool what is
// for the proxy.
func (c *checker) ownHeaders(cfg *Config, auth bool) {
	type use struct{ key, name string }
	var uses []use
	list := func(key string, headers []Param) {
		for i, h := range headers {
			uses = append(uses, use{fmt.Sprintf("%s[%d]", key, i), h.Name})
		}
	}
	list("headers", cfg.Headers)
	if cfg.Query != nil {
		list("query.headers", cfg.Query.Headers)
	}
	if cfg.Cancel != nil {
		list("cancel.headers", cfg.Cancel.Headers)
	}
	for i, m := range cfg.Marks {
		uses = append(uses, use{fmt.Sprintf("marks[%d].header", i), m.Header})
	}
	uses = append(uses, use{"operation_id.header", cfg.OperationID.Header},
		use{"run_id.header", cfg.RunID.Header}, use{"key.header", cfg.Key.Header})
	for _, u := range uses {
		switch {
		case auth && strings.EqualFold(u.name, "Authorization"):
			c.refuse("auth", "conflicts with %s, which sets Authorization too: keep one of them", u.key)
		case strings.EqualFold(u.name, "Proxy-Authorization"):
			c.refuse(u.key, "would send proxy credentials to the remote service: set proxy.username and proxy.password_file")
		}
	}
}

// secretOf checks a pair of settings below key. What the source says later names
// the one that was set.
func (c *checker) secretOf(key, name, env, file string) secret.Source {
	read, err := secret.Named(name, env, file)
	if err != nil {
		c.add(key, err)
		return nil
	}
	field := key + "." + name + "_file"
	if env != "" {
		field = key + "." + name + "_env"
	}
	return func() (string, error) {
		value, err := read()
		if err == nil && !sendable(value) {
			err = errUnsendable
		}
		if err != nil {
			return "", fmt.Errorf("%s: %w", field, err)
		}
		return value, nil
	}
}

func (c *checker) username(key, name string) {
	switch {
	case name == "":
		c.refuse(key, "is missing")
	case strings.Contains(name, ":") || !sendable(name):
		c.refuse(key, "%q contains a colon or a control character", name)
	}
}

func (c *checker) basic(b Basic) func(*secret.Redactor, http.RoundTripper) identity {
	c.username("auth.basic.username", b.Username)
	password := c.secretOf("auth.basic", "password", b.PasswordEnv, b.PasswordFile)
	return func(known *secret.Redactor, _ http.RoundTripper) identity {
		return fixed(func() (string, error) { return basicValue(b.Username, password, known) })
	}
}

func (c *checker) bearer(b Bearer) func(*secret.Redactor, http.RoundTripper) identity {
	token := c.secretOf("auth.bearer", "token", b.TokenEnv, b.TokenFile)
	return func(known *secret.Redactor, _ http.RoundTripper) identity {
		return fixed(func() (string, error) {
			t, err := token()
			if err != nil {
				return "", err
			}
			known.Learn(t)
			return "Bearer " + t, nil
		})
	}
}

func (c *checker) oauth2(o OAuth2) func(*secret.Redactor, http.RoundTripper) identity {
	const key = "auth.oauth2"
	c.endpointURL(key+".token_url", o.TokenURL)
	if o.ClientID == "" {
		c.refuse(key+".client_id", "is missing")
	}
	clientSecret := c.secretOf(key, "client_secret", o.ClientSecretEnv, o.ClientSecretFile)
	for i, s := range o.Scopes {
		if s == "" || strings.ContainsFunc(s, func(r rune) bool { return r <= ' ' || r == '"' || r == '\\' || r > '~' }) {
			c.refuse(fmt.Sprintf("%s.scopes[%d]", key, i), "%q is not a valid scope", s)
		}
	}
	if !slices.Contains([]string{"", styleHeader, styleParams}, o.AuthStyle) {
		c.refuse(key+".auth_style", "%q is not header or params", o.AuthStyle)
	}
	if o.Timeout < 0 || o.Timeout > 0 && o.Timeout < time.Millisecond {
		c.refuse(key+".timeout", "must be at least 1ms, not %s", o.Timeout)
	}
	if o.Timeout == 0 {
		o.Timeout = tokenTimeout
	}
	return func(known *secret.Redactor, courier http.RoundTripper) identity {
		return newTokens(o, clientSecret, known, courier)
	}
}

// endpointURL checks a URL that has no placeholders.
func (c *checker) endpointURL(key, raw string) *url.URL {
	u, err := url.Parse(raw)
	switch {
	case raw == "":
		c.refuse(key, "is missing")
	case err != nil: // its text may hold a password
		c.refuse(key, "cannot be read")
	case u.Scheme != "http" && u.Scheme != "https":
		c.refuse(key, "must begin with http:// or https://")
	case u.Hostname() == "":
		c.refuse(key, "has no host")
	case u.User != nil:
		c.refuse(key, "must not hold a password")
	case u.Fragment != "":
		c.refuse(key, "has a fragment, which is never sent")
	default:
		return u
	}
	return nil
}
