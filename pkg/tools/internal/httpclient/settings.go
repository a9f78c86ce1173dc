package httpclient

import (
	"fmt"
	"slices"
	"strings"
	"time"
)

// Settings are a tool's auth, tls and proxy sections. Package httptool declares and documents the public types of those
// sections, and converts their values to the types here.
type Settings struct {
	// URLs are those that the client will be used for. Only scheme and host are read.
	URLs []string

	Basic  *Basic
	Bearer *Bearer
	OAuth2 *OAuth2
	TLS    TLS
	Proxy  Proxy
}

// Basic is auth.basic.
type Basic struct{ Username, UsernameEnv, UsernameFile, PasswordEnv, PasswordFile string }

// Bearer is auth.bearer.
type Bearer struct{ TokenEnv, TokenFile string }

// OAuth2 is auth.oauth2.
type OAuth2 struct {
	TokenURL, ClientID, ClientSecretEnv, ClientSecretFile string
	Scopes                                                []string
	Audience, AuthStyle                                   string
	Timeout                                               time.Duration
}

// TLS is the tls section.
type TLS struct{ CAFile, CertFile, KeyFile, ServerName, MinVersion string }

// Proxy is the proxy section.
type Proxy struct{ Mode, URL, Username, PasswordEnv, PasswordFile, CAFile string }

// Check returns every configuration error, each prefixed with its key. It reads no secrets and
// opens nothing.
func (s Settings) Check() []error {
	c := &checker{}
	c.auth(s)
	c.proxy(s.Proxy)
	c.tls(s)
	return c.errs
}

// allURLs returns s.URLs, followed by the token URL if there is one.
func (s Settings) allURLs() []string {
	if s.OAuth2 == nil {
		return s.URLs
	}
	return append(slices.Clone(s.URLs), s.OAuth2.TokenURL)
}

type checker struct{ errs []error }

func (c *checker) refuse(key, format string, args ...any) {
	c.errs = append(c.errs, fmt.Errorf("%s: %w", key, fmt.Errorf(format, args...)))
}

func (c *checker) tls(s Settings) {
	t := s.TLS
	if (t.CertFile == "") != (t.KeyFile == "") {
		c.refuse("tls", "cert_file and key_file must be set together")
	}
	if _, ok := versions[t.MinVersion]; !ok {
		c.refuse("tls.min_version", `%q is not "1.2" or "1.3"`, t.MinVersion)
	}
	secured := slices.ContainsFunc(s.allURLs(), func(u string) bool { return strings.HasPrefix(u, "https://") })
	if t != (TLS{}) && !secured && len(s.URLs) > 0 && len(c.errs) == 0 {
		c.refuse("tls", "is set, and no URL begins with https: the certificate would not be used")
	}
}
