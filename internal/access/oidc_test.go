package access

import (
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/sha256"
	"encoding/base64"
	"encoding/json"
	"net/http"
	"net/http/httptest"
	"net/url"
	"strings"
	"testing"
	"time"

	"github.com/go-jose/go-jose/v4"
	"github.com/go-jose/go-jose/v4/jwt"
)

// idp starts an OpenID provider with discovery, keys and tokens. It signs in every user with the
// given claims, and verifies the client's proofs.
func idp(t *testing.T, claims map[string]any) string {
	t.Helper()
	return idpWithUserInfo(t, claims, "")
}

// idpWithUserInfo also has a userinfo endpoint with that response, unless it is empty.
func idpWithUserInfo(t *testing.T, claims map[string]any, userInfo string) string {
	t.Helper()
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	if err != nil {
		t.Fatal(err)
	}
	signer, err := jose.NewSigner(jose.SigningKey{Algorithm: jose.ES256, Key: jose.JSONWebKey{Key: key, KeyID: "k"}}, nil)
	if err != nil {
		t.Fatal(err)
	}
	mux := http.NewServeMux()
	server := httptest.NewServer(mux)
	t.Cleanup(server.Close)
	send := func(w http.ResponseWriter, v any) {
		w.Header().Set("Content-Type", "application/json")
		_ = json.NewEncoder(w).Encode(v)
	}
	endpoint := ""
	if userInfo != "" {
		endpoint = server.URL + "/userinfo"
	}
	mux.HandleFunc("GET /userinfo", func(w http.ResponseWriter, r *http.Request) {
		if r.Header.Get("Authorization") != "Bearer a" {
			w.WriteHeader(http.StatusUnauthorized)
		}
		_, _ = w.Write([]byte(userInfo))
	})
	mux.HandleFunc("GET /.well-known/openid-configuration", func(w http.ResponseWriter, _ *http.Request) {
		send(w, map[string]any{
			"issuer": server.URL, "authorization_endpoint": server.URL + "/authorize", "token_endpoint": server.URL + "/token",
			"jwks_uri": server.URL + "/keys", "id_token_signing_alg_values_supported": []string{"ES256"},
			"userinfo_endpoint": endpoint,
		})
	})
	mux.HandleFunc("GET /keys", func(w http.ResponseWriter, _ *http.Request) {
		send(w, jose.JSONWebKeySet{Keys: []jose.JSONWebKey{{Key: key.Public(), KeyID: "k", Algorithm: "ES256", Use: "sig"}}})
	})
	mux.HandleFunc("GET /authorize", func(w http.ResponseWriter, r *http.Request) {
		q := r.URL.Query() // the code carries the state that a real provider would store
		code := q.Get("nonce") + "." + q.Get("code_challenge")
		http.Redirect(w, r, q.Get("redirect_uri")+"?"+url.Values{"state": {q.Get("state")}, "code": {code}}.Encode(), http.StatusSeeOther)
	})
	mux.HandleFunc("POST /token", func(w http.ResponseWriter, r *http.Request) {
		nonce, challenge, _ := strings.Cut(r.FormValue("code"), ".")
		sum := sha256.Sum256([]byte(r.FormValue("code_verifier")))
		if base64.RawURLEncoding.EncodeToString(sum[:]) != challenge {
			http.Error(w, `{"error":"invalid_grant"}`, http.StatusBadRequest)
			return
		}
		all := map[string]any{
			"iss": server.URL, "aud": "leasehold", "sub": "1", "nonce": nonce,
			"iat": time.Now().Unix(), "exp": time.Now().Add(time.Minute).Unix(),
		}
		for k, v := range claims {
			all[k] = v
		}
		raw, err := jwt.Signed(signer).Claims(all).Serialize()
		if err != nil {
			http.Error(w, err.Error(), http.StatusInternalServerError)
			return
		}
		send(w, map[string]any{"access_token": "a", "token_type": "Bearer", "id_token": raw})
	})
	return server.URL
}

// through signs in at the provider. change may corrupt the callback's parameters.
func (s setup) through(t *testing.T, change func(url.Values)) answer {
	t.Helper()
	resp, _ := s.do(t, http.MethodGet, s.callback(t, change), "")
	return resp
}

// callback starts a sign-in and returns the URL to which the provider redirects.
func (s setup) callback(t *testing.T, change func(url.Values)) string {
	t.Helper()
	resp, _ := s.do(t, http.MethodGet, "/login/oidc?next=/viewer", "")
	resp, _ = s.do(t, http.MethodGet, resp.Header.Get("Location"), "")
	back, err := url.Parse(resp.Header.Get("Location"))
	if err != nil {
		t.Fatal(err)
	}
	q := back.Query()
	if change != nil {
		change(q)
	}
	back.RawQuery = q.Encode()
	return back.String()
}

func TestOIDCLoginMapsGroupsToRole(t *testing.T) {
	t.Parallel()
	tests := []struct {
		name   string
		claims map[string]any
		change func(url.Values)
		status int
		as     string
	}{
		{"the highest group counts", map[string]any{"email": "ann@x", "groups": []string{"staff", "oncall"}}, nil, http.StatusSeeOther, "ann@x operator"},
		{"one group as a text", map[string]any{"email": "bob@x", "groups": "staff"}, nil, http.StatusSeeOther, "bob@x viewer"},
		{"no group that means anything", map[string]any{"email": "c@x", "groups": []string{"guests"}}, nil, http.StatusForbidden, ""},
		{"no name", map[string]any{"groups": "staff"}, nil, http.StatusUnauthorized, ""},
		{"an address that is not verified", map[string]any{"email": "d@x", "email_verified": false, "groups": "staff"}, nil, http.StatusUnauthorized, ""},
		{"for another client", map[string]any{"email": "e@x", "groups": "staff", "aud": "other"}, nil, http.StatusUnauthorized, ""},
		{"run out", map[string]any{"email": "f@x", "groups": "staff", "exp": 1}, nil, http.StatusUnauthorized, ""},
		{"of another sign-in", map[string]any{"email": "g@x", "groups": "staff", "nonce": "other"}, nil, http.StatusUnauthorized, ""},
		{"another state", map[string]any{"email": "h@x", "groups": "staff"}, func(q url.Values) { q.Set("state", "other") }, http.StatusBadRequest, ""},
		{"another code", map[string]any{"email": "i@x", "groups": "staff"}, func(q url.Values) { q.Set("code", "n.stolen") }, http.StatusUnauthorized, ""},
	}
	for _, tt := range tests {
		t.Run(tt.name, func(t *testing.T) {
			t.Parallel()
			s := start(t, Config{OIDC: &OIDC{
				Issuer: idp(t, tt.claims), ClientID: "leasehold", Roles: map[string]Role{"staff": Viewer, "oncall": Operator},
			}})
			if resp := s.through(t, tt.change); resp.StatusCode != tt.status {
				t.Fatalf("status %d, want %d", resp.StatusCode, tt.status)
			}
			if tt.as == "" {
				s.want(t, http.StatusSeeOther, http.MethodGet, "/viewer")
				return
			}
			if body := s.want(t, http.StatusOK, http.MethodGet, "/viewer"); body != tt.as {
				t.Errorf("let in as %q, want %q", body, tt.as)
			}
		})
	}
}

func TestUserInfoSuppliesMissingClaims(t *testing.T) {
	t.Parallel()
	named := map[string]any{"email": "ann@x"}
	for name, c := range map[string]struct {
		token    map[string]any
		userInfo string
		status   int
		as       string
	}{
		"groups":            {named, `{"sub": "1", "email": "bob@x", "groups": [7, "oncall"]}`, http.StatusSeeOther, "ann@x operator"},
		"name and groups":   {nil, `{"sub": "1", "email": "bob@x", "groups": "staff"}`, http.StatusSeeOther, "bob@x viewer"},
		"id token wins":     {map[string]any{"groups": "staff"}, `{"sub": "1", "email": "bob@x", "groups": "oncall"}`, http.StatusSeeOther, "bob@x viewer"},
		"not needed":        {map[string]any{"email": "ann@x", "groups": "staff"}, `broken`, http.StatusSeeOther, "ann@x viewer"},
		"no groups":         {named, `{"sub": "1"}`, http.StatusForbidden, ""},
		"another subject":   {named, `{"sub": "2", "groups": "staff"}`, http.StatusUnauthorized, ""},
		"unverified e-mail": {nil, `{"sub": "1", "email": "bob@x", "email_verified": "false", "groups": "staff"}`, http.StatusUnauthorized, ""},
		"invalid response":  {named, `broken`, http.StatusUnauthorized, ""},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			s := start(t, Config{OIDC: &OIDC{
				Issuer: idpWithUserInfo(t, c.token, c.userInfo), ClientID: "leasehold", Roles: map[string]Role{"staff": Viewer, "oncall": Operator},
			}})
			if resp := s.through(t, nil); resp.StatusCode != c.status {
				t.Fatalf("status %d, want %d", resp.StatusCode, c.status)
			}
			if c.as == "" {
				s.want(t, http.StatusSeeOther, http.MethodGet, "/viewer")
			} else if body := s.want(t, http.StatusOK, http.MethodGet, "/viewer"); body != c.as {
				t.Errorf("signed in as %q, want %q", body, c.as)
			}
		})
	}
}

func TestProviderErrorIsShownOnlyWithTheRightState(t *testing.T) {
	t.Parallel()
	s := start(t, Config{OIDC: &OIDC{Issuer: idp(t, nil), ClientID: "leasehold", Roles: map[string]Role{"staff": Viewer}}})
	refuse := func(q url.Values) {
		q.Del("code")
		q.Set("error", "invalid_scope")
		q.Set("error_description", "<groups> is unknown")
	}
	if body := s.want(t, http.StatusUnauthorized, http.MethodGet, s.callback(t, refuse)); !strings.Contains(body, "invalid_scope (&lt;groups&gt; is unknown)") {
		t.Errorf("the page lacks the error: %s", body)
	}
	foreign := s.callback(t, func(q url.Values) { refuse(q); q.Set("state", "other") })
	if body := s.want(t, http.StatusBadRequest, http.MethodGet, foreign); strings.Contains(body, "invalid_scope") {
		t.Errorf("the page shows another site's text: %s", body)
	}
}
