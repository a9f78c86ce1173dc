//go:build compat

package compat_test

import (
	"fmt"
	"net/http"
	"strings"
	"testing"

	"github.com/leasehold/leasehold/pkg/protocol"
)

// newToken has the release make a token, and adds its line to the configuration.
func (s site) newToken(t *testing.T, args string) string {
	t.Helper()
	printed := s.old.Leasehold(nil, strings.Fields("console new-token "+args)...)
	secret := strings.TrimSpace(printed.Must(t))
	s.insertConfig(t, `tokens: "`, strings.TrimSpace(printed.Errors)+`\n`)
	return secret
}

// signalledPlan returns a task that calls a tool after the signal "paid".
func signalledPlan(task, tenant, tool string) string {
	return fmt.Sprintf(`{"task_id": %[1]q, "tenant_id": %[2]q, "workflow": "plan", "input": {"steps": [
		{"id": "paid", "signal": "paid"}, {"id": "s", "tool": %[3]q, "needs": ["paid"], "request": {"task": %[1]q}}]}}`, task, tenant, tool)
}

func (c console) checkStatus(want int, bearer, route, body string) {
	c.t.Helper()
	status, response := c.request(bearer, route, body)
	if status != want {
		c.t.Fatalf("%s %s: status %d, want %d: %s", route, body, status, want, response)
	}
}

func TestScopedTokensKeepTheirLimits(t *testing.T) {
	t.Parallel()
	forEachReleaseSince(t, 3, testScopedTokensKeepTheirLimits)
}

func testScopedTokensKeepTheirLimits(t *testing.T, release *tree) {
	s := newSite(t, release, fastTiming)
	shop := s.newToken(t, "shop submitter --tenants acme --workflows plan --tools quick --signals paid")
	support := s.newToken(t, "support operator --tenants acme")
	const create = "POST /api/v1/tasks"
	checkLimits := func(api console) {
		api.checkStatus(http.StatusOK, shop, "GET /api/v1/tasks/before/result", "")
		api.checkStatus(http.StatusForbidden, shop, create, signalledPlan("refused", "other", "quick"))
		api.checkStatus(http.StatusForbidden, shop, create, signalledPlan("refused", "acme", "pay"))
		api.checkStatus(http.StatusForbidden, shop, create, `{"task_id": "refused", "workflow": "order", "input": 0}`)
		api.checkStatus(http.StatusNotFound, token, "GET /api/v1/tasks/refused", "")
		api.checkStatus(http.StatusForbidden, shop, "POST /api/v1/tasks/before/signals", `{"name": "other"}`)
		api.checkStatus(http.StatusForbidden, shop, "POST /api/v1/tasks/before/cancel", `{"reason": "test"}`)
		api.checkStatus(http.StatusNotFound, shop, "GET /api/v1/tasks/other-tenant/result", "")
		api.checkStatus(http.StatusNotFound, shop, "GET /api/v1/tasks/other-tool/result", "")
		api.checkStatus(http.StatusOK, support, "GET /api/v1/tasks/other-tool", "")
		api.checkStatus(http.StatusNotFound, support, "GET /api/v1/tasks/other-tenant", "")
		api.checkStatus(http.StatusNotFound, support, "POST /api/v1/tasks/other-tenant/cancel", `{"reason": "test"}`)
		api.checkStatus(http.StatusForbidden, support, "GET /api/v1/queues", "")
	}
	old := s.old.startConsole()
	old.checkStatus(http.StatusOK, shop, create, signalledPlan("before", "acme", "quick"))
	old.checkStatus(http.StatusOK, token, create, signalledPlan("other-tenant", "other", "quick"))
	old.checkStatus(http.StatusOK, token, create, signalledPlan("other-tool", "acme", "pay"))
	checkLimits(old)
	stop(t, old.process)

	s.new.migrate()
	s.new.start()
	now := s.new.startConsole()
	checkLimits(now)
	now.checkStatus(http.StatusOK, shop, create, signalledPlan("after", "acme", "quick"))
	for _, task := range []protocol.TaskID{"before", "after"} {
		now.checkStatus(http.StatusOK, shop, fmt.Sprintf("POST /api/v1/tasks/%s/signals", task), `{"name": "paid"}`)
		s.new.awaitOutcome(task)
		_, result := now.request(shop, fmt.Sprintf("GET /api/v1/tasks/%s/result", task), "")
		if !strings.Contains(result, "r-acme/"+s.new.ActiveRun(task).String()) {
			t.Errorf("the result of %s lacks the tool's response: %s", task, result)
		}
	}
	s.checkEffects(t, map[string]int{"before": 1, "after": 1})
}
