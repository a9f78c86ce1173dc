package httpclient

import (
	"encoding/base64"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"strings"

	"github.com/leasehold/leasehold/internal/tool/secret"
	"github.com/leasehold/leasehold/pkg/tools/sendonce"
)

// The values of Proxy.Mode.
const (
	ProxyNone        = "none"
	ProxyEnvironment = "environment"
)

// chooseProxy returns the proxy for a URL. A nil function or result means a direct connection.
type chooseProxy func(*url.URL) (*sendonce.Proxy, error)

// proxy validates p and returns a constructor for its chooseProxy. It opens nothing.
func (c *checker) proxy(p Proxy) func(known *secret.Redactor) chooseProxy {
	switch {
	case p.Mode == ProxyEnvironment:
		return fromEnvironment
	case p.Mode == ProxyNone || p == Proxy{}:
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

// fromEnvironment chooses by the process's HTTPS_PROXY, HTTP_PROXY and NO_PROXY.
func fromEnvironment(known *secret.Redactor) chooseProxy {
	return func(u *url.URL) (*sendonce.Proxy, error) {
		found, err := http.ProxyFromEnvironment(&http.Request{URL: u})
		switch {
		case err == nil && found == nil:
			return nil, nil
		case err != nil || found.Hostname() == "" || strings.Trim(found.Path, "/") != "":
			// Omit the library's error, which quotes the value and any password in it.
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
