package httpclient

import (
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"slices"
	"strings"
	"time"

	"github.com/leasehold/leasehold/internal/tool/secret"
)

const (
	styleHeader = "header"
	styleParams = "params"

	tokenTimeout = 5 * time.Second
)

// auth validates the auth settings and returns a constructor for the identity, or nil without auth.
// It opens nothing.
func (c *checker) auth(s Settings) func(known *secret.Redactor, tokenTransport http.RoundTripper) identity {
	var kinds []string
	var made func(*secret.Redactor, http.RoundTripper) identity
	if b := s.Basic; b != nil {
		kinds = append(kinds, "basic")
		made = c.basic(*b)
	}
	if b := s.Bearer; b != nil {
		kinds = append(kinds, "bearer")
		made = c.bearer(*b)
	}
	if o := s.OAuth2; o != nil {
		kinds = append(kinds, "oauth2")
		made = c.oauth2(*o)
	}
	if len(kinds) > 1 {
		c.refuse("auth", "has %s: a request has one Authorization header", strings.Join(kinds, " and "))
	}
	return made
}

// secretOf validates the name_env and name_file settings under key. The source's errors name the
// setting that is in use.
func (c *checker) secretOf(key, name, env, file string) secret.Source {
	read, err := secret.Named(name, env, file)
	if err != nil {
		c.refuse(key, "%w", err)
		return nil
	}
	field := key + "." + name + "_file"
	if env != "" {
		field = key + "." + name + "_env"
	}
	return func() (string, error) {
		value, err := read()
		if line := onlyLine(value); line != "" {
			value = line
		}
		if err == nil && !Sendable(value) {
			err = ErrUnsendable
		}
		if err != nil {
			return "", fmt.Errorf("%s: %w", field, err)
		}
		return value, nil
	}
}

// onlyLine returns the one line of a secret that is not blank, or "". It keeps that line's spaces, as a password may have them.
func onlyLine(value string) (only string) {
	for line := range strings.Lines(value) {
		switch {
		case strings.TrimSpace(line) == "":
		case only != "":
			return ""
		default:
			only = strings.TrimRight(line, "\r\n")
		}
	}
	return only
}

func (c *checker) username(key, name string) {
	switch {
	case name == "":
		c.refuse(key, "is missing")
	case strings.Contains(name, ":") || !Sendable(name):
		c.refuse(key, "%q contains a colon or a control character", name)
	}
}

func (c *checker) basic(b Basic) func(*secret.Redactor, http.RoundTripper) identity {
	name, password := constant(b.Username), constant("")
	switch {
	case b.UsernameEnv == "" && b.UsernameFile == "":
		c.username("auth.basic.username", b.Username)
	case b.Username != "":
		c.refuse("auth.basic", "needs exactly one of username, username_env and username_file")
	default:
		name = c.secretOf("auth.basic", "username", b.UsernameEnv, b.UsernameFile)
	}
	if b.PasswordEnv != "" || b.PasswordFile != "" {
		password = c.secretOf("auth.basic", "password", b.PasswordEnv, b.PasswordFile)
	}
	return func(known *secret.Redactor, _ http.RoundTripper) identity {
		return fixed(func() (string, error) {
			user, err := name()
			if err != nil {
				return "", err
			}
			if b.Username == "" {
				user = strings.TrimSpace(user) // unlike a password, a key has no spaces around it
				if user == "" || strings.Contains(user, ":") {
					return "", errors.New("auth.basic: the user name is blank or contains a colon; give only the name or key, without a password")
				}
				known.Learn(user)
			}
			return basicValue(user, password, known)
		})
	}
}

func constant(value string) secret.Source { return func() (string, error) { return value, nil } }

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
	return func(known *secret.Redactor, tokenTransport http.RoundTripper) identity {
		return newTokens(o, clientSecret, known, tokenTransport)
	}
}

// endpointURL checks a URL that has no placeholders.
func (c *checker) endpointURL(key, raw string) *url.URL {
	u, err := url.Parse(raw)
	switch {
	case raw == "":
		c.refuse(key, "is missing")
	case err != nil: // the error may quote a password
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
