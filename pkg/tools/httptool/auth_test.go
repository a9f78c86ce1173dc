package httptool_test

import (
	"fmt"
	"io"
	"net/http"
	"strings"
	"testing"

	"github.com/leasehold/leasehold/internal/testutil/wiretest"
	"github.com/leasehold/leasehold/pkg/tools"
	"github.com/leasehold/leasehold/pkg/tools/httptool"
)

func TestAuthConfigErrorsNameTheKey(t *testing.T) {
	t.Parallel()
	const url = "url: https://host/\n"
	for _, tt := range []struct{ name, section, want string }{
		{"two kinds", "auth: {basic: {username: u, password_env: P}, bearer: {token_env: T}}", "auth: has basic and bearer: a request has one Authorization header"},
		{"a header of the same name", "auth: {bearer: {token_env: T}}\nheaders: [{name: X, value: y}, {name: authorization, value: x}]", "auth: conflicts with headers[1], which sets Authorization too"},
		{"a query's header of the same name", "auth: {bearer: {token_env: T}}\nquery: {url: 'https://host/', headers: [{name: Authorization, value: x}]}\ncapabilities: {class: operation_query}", "auth: conflicts with query.headers[0]"},
		{"a cancellation's header of the same name", "auth: {bearer: {token_env: T}}\ncancel: {url: 'https://host/', answers: [{status: [200], means: rejected}], headers: [{name: Authorization, value: x}]}\ncapabilities: {class: none, on_cancel: cancel}", "auth: conflicts with cancel.headers[0]"},
		{"the key as that header", "auth: {bearer: {token_env: T}}\nkey: {header: Authorization}", "auth: conflicts with key.header"},
		{"a header for the proxy", "headers: [{name: Proxy-Authorization, value: x}]", "headers[0]: would send proxy credentials to the remote service"},
		{"a plain and a secret user", "auth: {basic: {username: u, username_env: U}}", "auth.basic: needs exactly one of username, username_env and username_file"},
		{"two secret users", "auth: {basic: {username_env: U, username_file: /u}}", "auth.basic: needs exactly one of username_env and username_file"},
		{"two passwords", "auth: {basic: {username: u, password_env: P, password_file: /p}}", "auth.basic: needs exactly one of password_env and password_file"},
		{"no user", "auth: {basic: {password_env: P}}", "auth.basic.username: is missing"},
		{"a user with a colon", "auth: {basic: {username: 'a:b', password_env: P}}", "auth.basic.username:"},
		{"no token", "auth: {bearer: {}}", "auth.bearer: needs exactly one of token_env and token_file"},
		{"no token endpoint", "auth: {oauth2: {client_id: c, client_secret_env: S}}", "auth.oauth2.token_url: is missing"},
		{"a token endpoint with a password", "auth: {oauth2: {token_url: 'https://a:b@host/', client_id: c, client_secret_env: S}}", "auth.oauth2.token_url: must not hold a password"},
		{"no client", "auth: {oauth2: {token_url: 'https://host/', client_secret_env: S}}", "auth.oauth2.client_id: is missing"},
		{"no client secret", "auth: {oauth2: {token_url: 'https://host/', client_id: c}}", "auth.oauth2: needs exactly one of client_secret_env and client_secret_file"},
		{"scopes in one", "auth: {oauth2: {token_url: 'https://host/', client_id: c, client_secret_env: S, scopes: ['a b']}}", `auth.oauth2.scopes[0]: "a b" is not a valid scope`},
		{"an unknown style", "auth: {oauth2: {token_url: 'https://host/', client_id: c, client_secret_env: S, auth_style: guess}}", `auth.oauth2.auth_style: "guess" is not header or params`},
		{"no time for a token", "auth: {oauth2: {token_url: 'https://host/', client_id: c, client_secret_env: S, timeout: 1us}}", "auth.oauth2.timeout: must be at least 1ms"},
		{"an old TLS", "tls: {min_version: '1.1'}", `tls.min_version: "1.1" is not "1.2" or "1.3"`},
		{"half a pair", "tls: {cert_file: /c}", "tls: cert_file and key_file must be set together"},
		{"TLS for nobody", "url: http://host/\ntls: {ca_file: /c}", "tls: is set, and no URL begins with https"},
		{"an authority for nobody", "proxy: {url: 'http://host:1', ca_file: /c}", "proxy.ca_file: is set, and proxy.url does not begin with https"},
		{"a proxy of another kind", "proxy: {url: 'socks5://host:1'}", "proxy.url: must begin with http:// or https://"},
		{"a proxy with its password", "proxy: {url: 'http://u:p@host:1'}", "proxy.url: must not hold a password"},
		{"a proxy with a path", "proxy: {url: 'http://host:1/x'}", "proxy.url: must not have a path"},
		{"a proxy's user without a password", "proxy: {url: 'http://host:1', username: u}", "proxy: needs exactly one of password_env and password_file"},
		{"a proxy's password without a user", "proxy: {url: 'http://host:1', password_env: P}", "proxy.username: is missing"},
	} {
		t.Run(tt.name, func(t *testing.T) {
			t.Parallel()
			section := tt.section
			if !strings.HasPrefix(section, "url:") {
				section = url + section
			}
			_, err := httptool.Factory().Describe(decode(t, section))
			if err == nil || !strings.Contains(err.Error(), tt.want) {
				t.Errorf("got %v, want %s", err, tt.want)
			}
		})
	}
}

func TestMissingSecretFailsAtStartup(t *testing.T) {
	t.Parallel()
	broken := wiretest.File(t, "broken", []byte("two\nlines"))
	for _, tt := range []struct{ section, want string }{
		{"auth: {basic: {username: u, password_file: /nowhere}}", "auth.basic.password_file: read secret: open /nowhere"},
		{"auth: {basic: {username_file: /nowhere}}", "auth.basic.username_file: read secret: open /nowhere"},
		{"auth: {basic: {username_file: " + wiretest.File(t, "pair", []byte("key:\n")) + "}}", "auth.basic: the user name is blank or contains a colon"},
		{"auth: {basic: {username_file: " + wiretest.File(t, "blank", []byte(" \n")) + "}}", "auth.basic: the user name is blank or contains a colon"},
		{"secret_path_file: /nowhere", "secret_path: read secret: open /nowhere"},
		{"auth: {bearer: {token_env: LEASEHOLD_TEST_NOT_SET}}", "auth.bearer.token_env: environment variable LEASEHOLD_TEST_NOT_SET is empty"},
		{"auth: {bearer: {token_file: " + broken + "}}", "auth.bearer.token_file: cannot be sent in a header"},
		{"auth: {oauth2: {token_url: 'https://host/', client_id: c, client_secret_file: /nowhere}}", "auth.oauth2.client_secret_file: read secret: open /nowhere"},
		{"proxy: {url: 'http://host:1', username: u, password_file: /nowhere}", "proxy.password_file: read secret: open /nowhere"},
		{"http2: true\nproxy: {url: 'http://host:1'}\nurl: http://host/", "http2: without TLS it cannot go through a proxy"},
	} {
		section := tt.section
		if !strings.Contains(section, "\nurl:") {
			section += "\nurl: https://host/"
		}
		_, _, err := httptool.Factory().New("t", decode(t, section), tools.Deps{})
		if err == nil || !strings.Contains(err.Error(), tt.want) {
			t.Errorf("%s: got %v, want %s", tt.section, err, tt.want)
		}
		// Describe must still work, because workers have no secrets.
		if _, err := httptool.Factory().Describe(decode(t, section)); err != nil {
			t.Errorf("%s: a worker cannot read it: %v", tt.section, err)
		}
	}
}

// everything returns all parts of an outcome that are stored or logged.
func everything(o tools.Outcome) string {
	return fmt.Sprintf("%s %s %s %s %s", o.Kind, o.Detail, o.RemoteID, o.Result, o.Answer)
}

// echo responds with the request's credentials, as some error pages do.
func echo(status int) http.HandlerFunc {
	return func(w http.ResponseWriter, r *http.Request) {
		w.Header().Set("Content-Type", "application/json")
		w.Header().Set("X-Request-Id", r.Header.Get("Authorization"))
		w.WriteHeader(status)
		user, _, _ := r.BasicAuth()
		_, _ = fmt.Fprintf(w, `{"you sent": %q}`, r.Header.Get("Authorization")+" "+user)
	}
}

func TestCredentialsAreRereadPerRequestAndRedacted(t *testing.T) {
	t.Parallel()
	for _, tt := range []struct {
		name, section string
		first, second string // headers, before and after the file has changed
	}{
		{"basic", "auth: {basic: {username: us, password_file: %s}}", "Basic dXM6Zmlyc3QtcGFzc3dvcmQ=", "Basic dXM6c2Vjb25kLXBhc3N3b3Jk"},
		{"key as the user name", "auth: {basic: {username_file: %s}}", "Basic Zmlyc3QtcGFzc3dvcmQ6", "Basic c2Vjb25kLXBhc3N3b3JkOg=="},
		{"bearer", "auth: {bearer: {token_file: %s}}", "Bearer first-password", "Bearer second-password"},
	} {
		t.Run(tt.name, func(t *testing.T) {
			t.Parallel()
			r := serve(t, echo(http.StatusOK))
			file := wiretest.File(t, "secret", []byte("first-password\n"))
			made := tool(t, "url: "+r.URL+"/\nquery: {url: '"+r.URL+"/'}\ncapabilities: {class: operation_query}\n"+fmt.Sprintf(tt.section, file))
			for _, want := range []string{tt.first, tt.second} {
				for _, o := range []tools.Outcome{call(t, made, request(`{}`)), ask(t, made, request(`{}`))} {
					mustBe(t, o, tools.Succeeded)
					_, bare, _ := strings.Cut(want, " ")
					for _, secret := range []string{"first-password", "second-password", bare} {
						if strings.Contains(everything(o), secret) {
							t.Errorf("%s is kept in %s", secret, everything(o))
						}
					}
				}
				for _, a := range r.seen() {
					if got := a.Header.Get("Authorization"); got != want && want == tt.first {
						t.Errorf("sent %q, want %q", got, want)
					}
				}
				wiretest.Replace(t, file, []byte("\nsecond-password\r\n \n\n")) // blank lines are ignored
			}
			if seen := r.seen(); len(seen) != 4 || seen[2].Header.Get("Authorization") != tt.second || seen[3].Header.Get("Authorization") != tt.second {
				t.Errorf("after the rotation came %v", seen)
			}
		})
	}
}

func TestSecretMissingAtCallTimeIsNotSent(t *testing.T) {
	t.Parallel()
	r := serve(t, says(http.StatusOK, `{}`))
	file := wiretest.File(t, "secret", []byte("first-password"))
	made := tool(t, "url: "+r.URL+"/\nauth: {bearer: {token_file: "+file+"}}")
	wiretest.Replace(t, file, nil)
	o := call(t, made, request(`{}`))
	mustBe(t, o, tools.NotSent)
	if !strings.Contains(o.Detail, "auth.bearer.token_file") || len(r.seen()) != 0 {
		t.Errorf("%s, %d arrived", o.Detail, len(r.seen()))
	}
}

func TestPartialSecretInTruncatedResponseIsRedacted(t *testing.T) {
	t.Parallel()
	r := serve(t, func(w http.ResponseWriter, _ *http.Request) {
		w.WriteHeader(http.StatusInternalServerError)
		_, _ = io.WriteString(w, "0123456789 the-longest-of-all-passwords")
	})
	file := wiretest.File(t, "secret", []byte("the-longest-of-all-passwords"))
	o := call(t, tool(t, "max_answer: 25\nurl: "+r.URL+"/\nauth: {bearer: {token_file: "+file+"}}"), request(`{}`))
	if strings.Contains(string(o.Answer), "the-l") {
		t.Errorf("kept %s", o.Answer)
	}
}
