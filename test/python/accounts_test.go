//go:build suite

package python_test

import (
	"html"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"github.com/leasehold/leasehold/internal/access"
	"github.com/leasehold/leasehold/internal/console"
	"github.com/leasehold/leasehold/internal/control"
	"github.com/leasehold/leasehold/pkg/protocol"
	"github.com/leasehold/leasehold/pkg/store"
)

func startAccounts(t *testing.T) *site {
	t.Helper()
	s := newSite(t, "accounts:app", "[billing, paying, quoting]", `[{name: pay, data: {request: {/card: omit-from-logs}}},
	  {name: bill, pause_by_tenant: true, config: {capabilities: {class: operation_query}}},
	  {name: quote, config: {capabilities: {read_only: true, attempts: 1}}}]`)
	s.startAll()
	return s
}

func TestToolAndLookupUseTheAccountOfTheirTenant(t *testing.T) {
	t.Parallel()
	s := startAccounts(t)
	bill := func(tenant, lose string) protocol.RunID {
		return s.Submit(store.NewTask{Tenant: tenant, Workflow: "billing", Input: []byte(lose)})
	}
	bill("stranger", "false")
	s.await("the call is refused", func() bool {
		return s.Number(`SELECT count(*) FROM leasehold.operation_journal WHERE basis = 'not_executed'`) > 0
	})
	if s.Number(`SELECT count(*) FROM leasehold.tool_state WHERE paused_until > now()`) > 0 {
		t.Fatal("one tenant's refusal has paused the tool for all")
	}
	for run, want := range map[protocol.RunID]string{bill("acme", "false"): `"account 1"`, bill("bolt", "true"): `"found in account 2"`} {
		if got := s.result(run); got != want {
			t.Errorf("got %s, want %s", got, want)
		}
	}
}

func TestRunPageShowsAToolsException(t *testing.T) {
	t.Parallel()
	s := startAccounts(t)
	pages, err := console.New(console.Options{
		Control: control.New(s.Operator, control.Options{}),
		Who: func(*http.Request) (access.Person, bool) {
			return access.Person{Name: "vera", Role: access.Viewer}, true
		},
	})
	s.must(err)
	const card = "4242-4242"
	expect := func(run protocol.RunID, absent string, texts ...string) {
		t.Helper()
		response := httptest.NewRecorder()
		pages.ServeHTTP(response, httptest.NewRequestWithContext(s.Ctx, http.MethodGet, "/runs/"+run.String(), nil))
		page := html.UnescapeString(response.Body.String())
		for _, text := range append(texts, "return ACCOUNTS[card]", "KeyError\n", "return route(card)") {
			if !strings.Contains(page, text) || strings.Contains(page, absent) || strings.Contains(page, "HTTP 500") {
				t.Fatalf("want %q, and neither %q nor a status, in:\n%s", text, absent, page)
			}
		}
	}

	paying := s.Submit(store.NewTask{Workflow: "paying", Input: []byte(`"` + card + `"`)})
	s.await("the tool has raised", func() bool {
		return s.Number(`SELECT count(*) FROM leasehold.tool_operations WHERE status = 'unknown'`) > 0
	})
	expect(paying, card, "pay(card=(hidden), cents=500)", "ValueError: no route for <***>")

	quoting := s.Submit(store.NewTask{Workflow: "quoting", Input: []byte(`"visa"`)})
	s.UntilRun(quoting, protocol.RunFailed)
	expect(quoting, "attempt.py", `quote(card="visa")`, `id="failure">quote failed: ValueError: no route for <visa>`)
	if got := s.Text(`SELECT result::text FROM leasehold.tool_operations WHERE tool_name = 'quote'`); got != `{"error": "ValueError: no route for <visa>"}` {
		t.Errorf("the workflow got %s", got)
	}
}
