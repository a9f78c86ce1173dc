package httptool

import (
	"encoding/base64"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"strings"

	"github.com/leasehold/leasehold/pkg/tools"
	"github.com/leasehold/leasehold/pkg/tools/internal/secret"
	"github.com/leasehold/leasehold/pkg/tools/sendonce"
)

// Proxy configures an HTTP proxy. In YAML it is "none", "environment" or a
// section.
type Proxy struct {
	// Mode is "none" or "environment", or empty for a section.
	Mode string `yaml:"-"`

	URL          string `yaml:"url"`
	Username     string `yaml:"username"`
	PasswordEnv  string `yaml:"password_env"`
	PasswordFile string `yaml:"password_file"`
	// CAFile replaces the system CAs for an https proxy.
	CAFile string `yaml:"ca_file"`
}

const (
	proxyNone        = "none"
	proxyEnvironment = "environment"
)

// UnmarshalText sets Mode.
func (p *Proxy) UnmarshalText(text []byte) error {
	switch word := string(text); word {
	case proxyNone, proxyEnvironment:
		*p = Proxy{Mode: word}
		return nil
	default:
		return fmt.Errorf("must be none, environment or a section with url, not %q", word)
	}
}

// chooseProxy is how the proxy for a URL is found; nil, the function or what it
// returns, is none.
type chooseProxy func(*url.URL) (*sendonce.Proxy, error)

// proxy checks p and returns how to choose by it. It opens nothing.
func (c *checker) proxy(p Proxy) func(known *secret.Redactor) chooseProxy {
	switch {
	case p.Mode == proxyEnvironment:
		return fromEnvironment
	case p.Mode == proxyNone || p == Proxy{}:
		return func(*secret.Redactor) chooseProxy { return nil }
	}
	u := c.endpointURL("proxy.url", p.URL)
	if u != nil && (u.Path != "" && u.Path != "/" || u.RawQuery != "") {
		c.refuse("proxy.url", "must not have a path")
	}
	if u != nil && u.Scheme == "http" && p.CAFile != "" {
		c.refuse("proxy.ca_file", "is set, and proxy.url does not begin with https")
	}
	var password secret.Source
	if p.Username != "" || p.PasswordEnv != "" || p.PasswordFile != "" {
		c.username("proxy.username", p.Username)
		password = c.secretOf("proxy", "password", p.PasswordEnv, p.PasswordFile)
	}
	return func(known *secret.Redactor) chooseProxy {
		made := &sendonce.Proxy{URL: &url.URL{Scheme: u.Scheme, Host: u.Host}}
		if password != nil {
			made.Authorization = func() (string, error) { return basicValue(p.Username, password, known) }
		}
		return func(*url.URL) (*sendonce.Proxy, error) { return made, nil }
	}
}

// fromEnvironment goes by HTTPS_PROXY, HTTP_PROXY and NO_PROXY as the process got
// them.
func fromEnvironment(known *secret.Redactor) chooseProxy {
	return func(u *url.URL) (*sendonce.Proxy, error) {
		found, err := http.ProxyFromEnvironment(&http.Request{URL: u})
		switch {
		case err == nil && found == nil:
			return nil, nil
		case err != nil || found.Hostname() == "" || strings.Trim(found.Path, "/") != "":
			// The library's own text holds the value, and with it a password.
			return nil, errors.New("proxy: HTTPS_PROXY or HTTP_PROXY of the environment cannot be read as the URL of a proxy")
		case found.Scheme != "http" && found.Scheme != "https":
			return nil, fmt.Errorf("proxy: the environment names one of scheme %q; only http and https are known", found.Scheme)
		}
		made := &sendonce.Proxy{URL: &url.URL{Scheme: found.Scheme, Host: found.Host}}
		if user := found.User; user != nil {
			password, _ := user.Password()
			encoded := base64.StdEncoding.EncodeToString([]byte(user.Username() + ":" + password))
			known.Learn(password)
			known.Learn(encoded)
			made.Authorization = func() (string, error) { return "Basic " + encoded, nil }
		}
		return made, nil
	}
}

// doubting is how HTTP's own meaning is read of an exchange: what a proxy may have
// said itself proves nothing. Only a confirmation is believed, if it looks like
// the tool's (filters answer 200, too, with a page); a configured rule still
// decides before this is asked.
func doubting(x response, read func(int) (tools.Kind, string)) func(int) (tools.Kind, string) {
	if !x.Proxied {
		return read
	}
	return func(status int) (tools.Kind, string) {
		kind, why := read(status)
		switch {
		case kind == tools.Succeeded && (len(x.Body) == 0 || document(x) != nil):
			return kind, why
		case kind == tools.InProgress || kind == tools.Unknown:
			return kind, why
		}
		return tools.Unknown, "possibly the proxy's own response (" + why + ")"
	}
}
