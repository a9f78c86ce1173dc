package config

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/leasehold/leasehold/pkg/tools"
	"github.com/leasehold/leasehold/pkg/tools/httptool"
)

func TestPrintShowsCredentialSourcesButNotValues(t *testing.T) {
	t.Parallel()
	secret := filepath.Join(t.TempDir(), "secret")
	if err := os.WriteFile(secret, []byte("the-secret-itself"), 0o600); err != nil {
		t.Fatal(err)
	}
	c, err := Load(Options{File: write(t, `
tools:
- name: a
  kind: http
  rate: {per_second: 2.5}
  config:
    url: https://tool.example/
    auth: {oauth2: {token_url: "https://login.example/token", client_id: us, client_secret_file: `+secret+`}}
    proxy: {url: "http://proxy.example:3128", username: us, password_file: `+secret+`}
- name: b
  kind: http
  config: {url: "https://tool.example/", auth: {basic: {username: us, password_file: `+secret+`}}, proxy: environment}
- name: c
  kind: http
  config: {url: "https://tool.example/", auth: {bearer: {token_file: `+secret+`}}, proxy: none}
`)})
	if err != nil {
		t.Fatal(err)
	}
	reg, err := BuildRegistry(c, []tools.Factory{httptool.Factory()}, tools.Deps{})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		if err := reg.Close(); err != nil {
			t.Error(err)
		}
	})
	printed, err := c.EffectiveTools()
	if err != nil {
		t.Fatal(err)
	}
	if strings.Contains(printed, "the-secret-itself") {
		t.Errorf("printed %s", printed)
	}
	for _, want := range []string{"https://login.example/token", "client_secret_file: " + secret, "per_second: 2.5", "proxy: environment"} {
		if !strings.Contains(printed, want) {
			t.Errorf("no %s in %s", want, printed)
		}
	}
	if strings.Count(printed, "rate:") != 1 {
		t.Errorf("a rate that nobody wrote: %s", printed)
	}
}

func TestAuthTLSAndProxyErrorsNameTheKey(t *testing.T) {
	t.Parallel()
	for config, want := range map[string]string{
		`proxy: env`:                                `must be none, environment or a section with url, not "env"`,
		`proxy: {url: "http://p:1", pass: x}`:       "config.proxy.pass (",
		`tls: {insecure_skip_verify: true}`:         "config.tls.insecure_skip_verify (",
		`tls: {min_version: 1.3}`:                   "must be text; put it in quotes",
		`auth: {bearer: {token: x}}`:                "config.auth.bearer.token (",
		`auth: {digest: {}}`:                        "config.auth.digest (",
		`auth: {bearer: {token_file: /nowhere}}`:    "auth.bearer.token_file: read secret: open /nowhere",
		`auth: {basic: {username_env: NOT_SET_AT}}`: "auth.basic.username_env: environment variable NOT_SET_AT is empty",
		`auth: {bearer: {token_env: NOT_SET_AT}}`:   "auth.bearer.token_env: environment variable NOT_SET_AT is empty",
	} {
		c, err := Load(Options{File: write(t, "tools: [{name: a, kind: http, config: {url: 'https://host/', "+config+"}}]")})
		if err != nil {
			t.Fatal(err)
		}
		if _, err := BuildRegistry(c, []tools.Factory{httptool.Factory()}, tools.Deps{}); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: got %v, want %s", config, err, want)
		}
	}
}
