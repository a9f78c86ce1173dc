package cli

import (
	"log/slog"
	"net/http"
	"net/http/httptest"
	"testing"

	"github.com/leasehold/leasehold/internal/access"
	"github.com/leasehold/leasehold/internal/config"
)

// Each configured token signs in with its own role, and no other token does.
func TestConsoleAcceptsOnlyConfiguredTokens(t *testing.T) {
	t.Parallel()
	lines := ""
	tokens := map[string]string{}
	for _, role := range []string{"viewer", "operator", "admin"} {
		token, digest := access.NewToken()
		tokens[role] = token
		lines += role + "s " + role + " " + digest + "\n"
	}
	cfg := &config.Config{Console: config.Console{Tokens: config.NewSecret(lines)}}
	e := &env{}
	a, err := e.access(t.Context(), cfg, nil)
	if err != nil {
		t.Fatal(err)
	}
	var got access.Person
	pages := guarded(a, http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) {
		p, ok := signedIn(r)
		if !ok {
			t.Error("the pages were asked for somebody unknown")
		}
		got = p
	}))
	ask := func(token string) int {
		got = access.Person{}
		r := httptest.NewRequestWithContext(t.Context(), http.MethodGet, "/inbox", nil)
		if token != "" {
			r.Header.Set("Authorization", "Bearer "+token)
		}
		w := httptest.NewRecorder()
		pages.ServeHTTP(w, r)
		return w.Code
	}
	for role, want := range map[string]access.Role{"viewer": access.Viewer, "operator": access.Operator, "admin": access.Admin} {
		if code := ask(tokens[role]); code != http.StatusOK || got != (access.Person{Name: role + "s", Role: want}) {
			t.Errorf("%s: %d, %+v", role, code, got)
		}
	}
	if code := ask("wrong"); code != http.StatusUnauthorized || got.Name != "" {
		t.Errorf("a wrong token: %d, %+v", code, got)
	}
	if code := ask(""); code != http.StatusSeeOther || got.Name != "" {
		t.Errorf("nobody: %d, %+v", code, got)
	}
	for _, name := range []string{"oauth-protected-resource/mcp", "oauth-authorization-server", "openid-configuration"} {
		w := httptest.NewRecorder()
		pages.ServeHTTP(w, httptest.NewRequestWithContext(t.Context(), http.MethodGet, "/.well-known/"+name, nil))
		if w.Code != http.StatusNotFound {
			t.Errorf("%s: %d", name, w.Code)
		}
	}
	if _, err := e.access(t.Context(), &config.Config{}, nil); err == nil {
		t.Error("a console that nobody can come into was started")
	}
}

func TestAloneHonoursConfiguredTokens(t *testing.T) {
	t.Parallel()
	token, digest := access.NewToken()
	entry := "shop submitter " + digest + " tenants=acme"
	admin := access.Person{Name: "local", Role: access.Admin}
	shop := access.Person{Name: "shop", Role: access.Submitter, Scope: access.Scope{Tenants: "acme"}}
	for _, c := range []struct {
		name               string
		entry, host, token string
		want               access.Person
	}{
		{"no token", entry, "localhost", "", admin},
		{"configured token", entry, "localhost", token, shop},
		{"other host name", entry, "example.org", token, access.Person{}},
		{"unknown token", entry, "localhost", "x", access.Person{}},
		{"invalid entry", entry + " typo", "localhost", token, access.Person{}},
		{"invalid entry and no token", entry + " typo", "localhost", "", admin},
	} {
		cfg := &config.Config{}
		cfg.Console.Tokens = config.NewSecret(c.entry)
		r := httptest.NewRequestWithContext(t.Context(), http.MethodGet, "/api/v1/me", nil)
		r.Host, r.RemoteAddr = c.host, "127.0.0.1:1"
		if c.token != "" {
			r.Header.Set("Authorization", "Bearer "+c.token)
		}
		who := (&env{actor: "local"}).localUsers(t.Context(), cfg, slog.New(slog.DiscardHandler))(access.Admin)
		if got, ok := who(r); got != c.want || ok != (c.want.Name != "") {
			t.Errorf("%s: %+v, %v", c.name, got, ok)
		}
	}
}
