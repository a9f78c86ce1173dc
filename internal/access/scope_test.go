package access

import (
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
)

func TestLimitsAreParsedStrictly(t *testing.T) {
	t.Parallel()
	_, digest := NewToken()
	for _, c := range []struct {
		role, limits string
		want         Scope
		problem      string
	}{
		{role: "operator"},
		{role: "admin", limits: "tenants=a,b", want: Scope{Tenants: "a,b"}},
		{role: "submitter", limits: "tools=mail workflows=plan signals=paid", want: Scope{Workflows: "plan", Tools: "mail", Signals: "paid"}},
		{role: "submitter", limits: "tools=mail,fs.*", want: Scope{Tools: "mail,fs.*"}},
		{role: "submitter", limits: "tools=*", want: Scope{Tools: AllTools}},
		{role: "submitter", limits: "tools=mail,*", problem: "or * alone"},
		{role: "submitter", limits: "cancel=own", want: Scope{CancelOwn: true}},
		{role: "submitter", limits: "unmask=own", want: Scope{UnmaskOwn: true}},
		{role: "submitter", limits: "list=own schedules=own", want: Scope{ListOwn: true, SchedulesOwn: true}},
		{role: "viewer", limits: "unmask=own", problem: "only for the role submitter"},
		{role: "submitter", limits: "cancel=all", problem: "must be cancel=own"},
		{role: "viewer", limits: "cancel=own", problem: "only for the role submitter"},
		{role: "submitter", limits: "tools=fs*", problem: "patterns such as fs.*"},
		{role: "submitter", limits: "signals=fs.*", problem: "exact names"},
		{role: "operator", limits: "tools=mail", problem: "only the role submitter"},
		{role: "viewer", limits: "tenants=", problem: "exact names"},
		{role: "viewer", limits: "tenants=*", problem: "exact names"},
		{role: "viewer", limits: "tenants=a/b", problem: "a tenant has"},
		{role: "viewer", limits: "tenants=a tenants=b", problem: "twice"},
		{role: "viewer", limits: "tenant=a", problem: "must begin with"},
	} {
		got, err := ParseTokens("app " + c.role + " " + digest + " " + c.limits)
		if c.problem == "" && (err != nil || got[0].Scope != c.want) || c.problem != "" && (err == nil || !strings.Contains(err.Error(), c.problem)) {
			t.Errorf("%s %s: %+v, %v", c.role, c.limits, got, err)
		}
	}
	if _, err := ParseUsers("ann submitter " + quick(t)); err == nil {
		t.Error("a password user can be a submitter")
	}
}

func TestSubmitterTokenReachesOnlyTheAPI(t *testing.T) {
	t.Parallel()
	token, digest := NewToken()
	want := Person{"shop", Submitter, Scope{Tenants: "acme"}}
	a, err := New(t.Context(), Config{Tokens: []Token{{want.Name, want.Role, digest, want.Scope}}})
	if err != nil {
		t.Fatal(err)
	}
	for path, status := range map[string]int{"/api/v1/me": http.StatusOK, "/inbox": http.StatusForbidden} {
		r, w := httptest.NewRequestWithContext(t.Context(), http.MethodGet, path, nil), httptest.NewRecorder()
		r.Header.Set("Authorization", "Bearer "+token)
		a.Guard(Viewer, http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) {
			if got, _ := PersonFrom(r.Context()); got != want {
				t.Errorf("authenticated as %+v", got)
			}
		})).ServeHTTP(w, r)
		if w.Code != status {
			t.Errorf("%s: %d", path, w.Code)
		}
	}
}

func TestSessionKeepsItsTenantsAndEndsWhenTheyChange(t *testing.T) {
	t.Parallel()
	keys, hash := [][]byte{NewCookieKey()}, quick(t)
	open := func(tenants Names, claim string) *Access {
		a, err := New(t.Context(), Config{
			CookieKeys: keys, Users: []User{{"ann", Viewer, hash, Scope{Tenants: tenants}}}, PublicURL: "http://127.0.0.1",
			OIDC: &OIDC{Issuer: "http://127.0.0.1", ClientID: "leasehold", Roles: map[string]Role{"staff": Viewer}, TenantClaim: claim},
		})
		if err != nil {
			t.Fatal(err)
		}
		return a
	}
	limited, unlimited := open("acme", "org"), open("", "")
	for _, from := range []*Access{limited, unlimited} {
		want := Person{"ann", Viewer, from.users["ann"].Scope}
		for _, mark := range []string{markOf(from.users["ann"]), from.oidc.mark()} {
			r, w := httptest.NewRequestWithContext(t.Context(), http.MethodGet, "/", nil), httptest.NewRecorder()
			if err := from.begin(w, want, mark); err != nil {
				t.Fatal(err)
			}
			r.Header.Set("Cookie", strings.Split(w.Header().Get("Set-Cookie"), ";")[0])
			for _, to := range []*Access{limited, unlimited} {
				if got, ok := to.signedIn(r); ok != (to == from) || ok && got != want {
					t.Errorf("mark %q, same settings %t: %+v, %t", mark, to == from, got, ok)
				}
			}
		}
	}
}

func TestOIDCClaimLimitsUserToTenants(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		userInfo, want string // want is empty for a refusal
	}{
		"list":            {`"groups": "staff", "org": ["acme", "globex"]`, "ann@x viewer acme,globex"},
		"invalid tenants": {`"groups": "staff", "org": ["acme", "a,b", "", 7]`, "ann@x viewer acme"},
		"no tenant":       {`"groups": "staff"`, ""},
		"wildcard":        {`"groups": "staff", "org": "*"`, ""},
		"exempt":          {`"groups": ["staff", "platform"], "org": "acme"`, "ann@x viewer"},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			s := start(t, Config{OIDC: &OIDC{
				Issuer: idpWithUserInfo(t, nil, `{"sub": "1", "email": "ann@x", `+c.userInfo+`}`), ClientID: "leasehold",
				Roles: map[string]Role{"staff": Viewer}, TenantClaim: "org", AllTenants: []string{"platform"},
			}})
			if status := s.through(t, nil).StatusCode; c.want == "" {
				if status != http.StatusForbidden {
					t.Errorf("status %d", status)
				}
			} else if got := s.want(t, http.StatusOK, http.MethodGet, "/viewer"); got != c.want {
				t.Errorf("signed in as %q, want %q", got, c.want)
			}
		})
	}
}
