//go:build ci

package control_test

import (
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"testing"

	"github.com/google/uuid"

	"github.com/leasehold/leasehold/internal/access"
	"github.com/leasehold/leasehold/internal/testutil/ledgertest"
	"github.com/leasehold/leasehold/pkg/protocol"
)

func (s *site) requireCaseForEachRoute() {
	s.t.Helper()
	mux, untried := http.NewServeMux(), s.routes()
	for _, route := range untried {
		mux.Handle(route, http.NotFoundHandler())
	}
	for _, c := range accessCases {
		words := strings.Fields(c.request)
		_, route := mux.Handler(httptest.NewRequestWithContext(s.t.Context(), words[0], words[1], nil))
		if route == "" {
			s.t.Errorf("%s matches no route", c.request)
		}
		untried = slices.DeleteFunc(untried, func(r string) bool { return r == route })
	}
	for _, route := range untried {
		s.t.Errorf("add %s to accessCases", route)
	}
}

func TestEveryRouteEnforcesRoleAndTenant(t *testing.T) {
	t.Parallel()
	s := newSite(t)
	s.requireCaseForEachRoute()
	own, other, absent := s.populate("acme"), s.populate("globex"), tenant{"initech", protocol.RunID(uuid.New())}
	ledgertest.Run(t, s.console)
	showsCount := func(tenants access.Names) bool {
		_, page := s.send(user(access.Viewer, tenants), "GET /runs")
		return strings.Contains(page, "<title>(")
	}
	s.Until("the first sample", func() bool { return showsCount("") })
	if showsCount("acme") {
		t.Error("a limited user sees the inbox count of all tenants")
	}
	if _, count := s.send(user(access.Viewer, "acme"), "GET /api/v1/inbox/count"); strings.TrimSpace(count) != `{"count":3}` {
		t.Errorf("a limited user's inbox has %s", count)
	}
	const actions = `SELECT count(*)::text FROM leasehold.audit_log`
	for _, c := range accessCases {
		for _, role := range []access.Role{access.Submitter, access.Viewer, access.Operator, access.Admin} {
			// One tenant and several take different paths through the lists.
			for _, tenants := range []access.Names{"acme", "acme,umbrella", ""} {
				if strings.Contains(c.request, "/schedules/") {
					s.schedule(own.name)
				}
				p, before := user(role, tenants), s.Text(actions)
				fail := func(problem string, status int, body string) {
					t.Helper()
					t.Errorf("%s of %q: %s: %s: %d %.300s", role, tenants, c.request, problem, status, body[max(0, strings.Index(body, "<h1")):])
				}
				allowed := (role >= c.roles.least || role == access.Submitter && c.roles.submitter) && (tenants == "" || c.reach != allTenants)

				if tenants != "" && (c.reach == byID || c.reach == creating) {
					status, body := s.send(p, other.expand(c.request))
					wantStatus, want := s.send(p, absent.expand(c.request))
					if status != wantStatus || other.anonymize(body) != absent.anonymize(want) {
						fail("another tenant does not look absent", status, body)
					}
					if (c.reach == creating || !allowed) && status != http.StatusForbidden || s.Text(actions) != before {
						fail("not refused for another tenant", status, body)
					}
				}

				status, body := s.send(p, own.expand(c.request))
				showsOther := strings.Contains(body, other.name) || strings.Contains(body, other.run.String())
				switch {
				case !allowed:
					if status != http.StatusForbidden || showsOther || s.Text(actions) != before {
						fail("not refused", status, body)
					}
				// An action that the operator has done may be a conflict, or not found, for the admin.
				case status == http.StatusForbidden, status >= 500, status == http.StatusNotFound && c.reach != allTenants,
					status >= 400 && strings.HasPrefix(c.request, "GET"):
					fail("refused", status, body)
				case tenants != "" && showsOther:
					fail("shows another tenant", status, body)
				case c.reach == listing && (!strings.Contains(body, "acme-") || tenants == "" && !showsOther):
					fail("omits work", status, body)
				}
			}
		}
	}
}
