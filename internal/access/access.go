package access

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"net/http"
	"net/url"
	"strings"
	"time"

	"github.com/gorilla/securecookie"
)

// Access authenticates and authorizes requests. It is safe for concurrent use.
type Access struct {
	users    map[string]User
	tokens   map[string]Token // by digest
	oidc     *provider
	codecs   []securecookie.Codec
	lifetime time.Duration
	secure   bool
	loopback Person
	origin   *http.CrossOriginProtection
	tries    throttle
	proxies  proxies
	verifier verifier
	decoy    string // hash that is checked for unknown users
	logger   *slog.Logger
}

// New validates cfg. Errors name the configuration keys. It makes no network requests, so an OpenID
// provider's outage does not block password logins.
func New(_ context.Context, cfg Config) (*Access, error) {
	if cfg.SessionLifetime == 0 {
		cfg.SessionLifetime = 8 * time.Hour
	}
	if cfg.Logger == nil {
		cfg.Logger = slog.New(slog.DiscardHandler)
	}
	if err := cfg.Validate(); err != nil {
		return nil, err
	}
	trusted, err := parseProxies(cfg.TrustedProxies)
	if err != nil {
		return nil, err
	}
	if len(cfg.Users)+len(cfg.Tokens) == 0 && cfg.OIDC == nil && cfg.Loopback.Name == "" {
		return nil, errors.New("no authentication is configured: set console.users, console.tokens or console.oidc")
	}
	a := &Access{
		users: map[string]User{}, tokens: map[string]Token{}, lifetime: cfg.SessionLifetime, loopback: cfg.Loopback,
		secure: true, origin: http.NewCrossOriginProtection(), verifier: newVerifier(), proxies: trusted, logger: cfg.Logger,
	}
	if u, err := url.Parse(cfg.PublicURL); err == nil && u.Host != "" {
		a.secure = u.Scheme == "https" || !isLoopback(u.Hostname())
		if err := a.origin.AddTrustedOrigin(u.Scheme + "://" + u.Host); err != nil {
			return nil, fmt.Errorf("public_url: %w", err)
		}
	}
	for _, u := range cfg.Users {
		a.users[u.Name] = u
	}
	for _, t := range cfg.Tokens {
		a.tokens[t.SHA256] = t
	}
	keys := cfg.CookieKeys
	if len(keys) == 0 {
		keys = [][]byte{NewCookieKey()}
	}
	if a.codecs, err = codecs(keys, cfg.SessionLifetime); err != nil {
		return nil, err
	}
	if len(cfg.Users) > 0 {
		a.decoy = cfg.Users[0].Hash
	}
	if cfg.OIDC != nil {
		a.oidc = newProvider(*cfg.OIDC, strings.TrimSuffix(cfg.PublicURL, "/"), cfg.Client)
	}
	return a, nil
}

// IsAPI reports whether r is for the API or the MCP endpoint, and so gets a JSON response.
func IsAPI(r *http.Request) bool {
	return strings.HasPrefix(r.URL.Path, "/api/") || r.URL.Path == "/mcp"
}

// Guard calls next for authenticated users with at least the given role. It rejects cross-site requests that can change
// state, unless they have a token. Unauthenticated requests are redirected to the login page or get status 401. If
// least is Viewer, a submitter also reaches the API, which checks the role of each operation.
func (a *Access) Guard(least Role, next http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		p, byToken, ok := a.authenticate(r)
		switch {
		case !ok && IsAPI(r):
			w.Header().Set("WWW-Authenticate", `Bearer realm="leasehold"`)
			Problem{Status: http.StatusUnauthorized, Detail: "send a token: Authorization: Bearer …"}.Write(w)
		case !ok && (r.Method == http.MethodGet || r.Method == http.MethodHead) && !byToken:
			w.Header().Set("Cache-Control", "no-store")
			http.Redirect(w, r, "/login?next="+url.QueryEscape(r.URL.RequestURI()), http.StatusSeeOther)
		case !ok:
			refuse(w, http.StatusUnauthorized, "Sign in first. Nothing was done.")
		case !byToken && !a.sameOrigin(r):
			a.forbid(w, r, "cross-origin request rejected; nothing was done")
		case least < Viewer || p.Role < least && (p.Role != Submitter || least != Viewer || !IsAPI(r)):
			a.forbid(w, r, fmt.Sprintf("%s has the %s role, but this action requires %s; nothing was done", p.Name, p.Role, least))
		default:
			still := func() bool {
				now, _, ok := a.authenticate(r)
				return ok && now == p
			}
			next.ServeHTTP(w, r.WithContext(context.WithValue(r.Context(), personKey{}, visit{p, still})))
		}
	})
}

func (a *Access) forbid(w http.ResponseWriter, r *http.Request, why string) {
	if IsAPI(r) {
		Problem{Status: http.StatusForbidden, Detail: why}.Write(w)
		return
	}
	refuse(w, http.StatusForbidden, why)
}

func refuse(w http.ResponseWriter, status int, why string) {
	w.Header().Set("Cache-Control", "no-store")
	http.Error(w, why, status)
}

// authenticate returns the user who sent r. If r has a token, only the token counts, even if it is
// invalid and the session is valid.
func (a *Access) authenticate(r *http.Request) (p Person, byToken, ok bool) {
	if token, given := bearer(r); given {
		t, known := a.tokens[digestOf(token)]
		return Person{t.Name, t.Role, t.Scope}, true, known
	}
	if p, ok := a.signedIn(r); ok {
		return p, false, true
	}
	if a.loopback.Name != "" && fromThisMachine(r) {
		return a.loopback, false, true
	}
	return Person{}, false, false
}

// fromThisMachine reports whether both the peer and the Host header are loopback. Checking the Host
// header defeats DNS rebinding.
func fromThisMachine(r *http.Request) bool {
	host, _, err := net.SplitHostPort(r.Host)
	if err != nil {
		host = r.Host
	}
	remote, _, err := net.SplitHostPort(r.RemoteAddr)
	return err == nil && isLoopback(remote) && isLoopback(strings.Trim(host, "[]"))
}

// sameOrigin reports whether r passes the check against cross-site requests. Unlike http.CrossOriginProtection, it
// rejects a state-changing request that has neither Origin nor Sec-Fetch-Site. Browsers send one of them with every
// form. A JSON API request may lack both, because neither a form nor a cross-site script can send JSON here.
func (a *Access) sameOrigin(r *http.Request) bool {
	switch r.Method {
	case http.MethodGet, http.MethodHead, http.MethodOptions:
		return true
	}
	said := r.Header.Get("Sec-Fetch-Site") != "" || r.Header.Get("Origin") != "" ||
		IsAPI(r) && strings.HasPrefix(r.Header.Get("Content-Type"), "application/json")
	return said && a.origin.Check(r) == nil
}
