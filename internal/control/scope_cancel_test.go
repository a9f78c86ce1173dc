package control_test

import (
	"net/http"
	"net/url"
	"strings"
	"testing"

	"github.com/leasehold/leasehold/internal/access"
	"github.com/leasehold/leasehold/pkg/store"
)

func TestSubmitterCancelsOnlyTasksThatItCreated(t *testing.T) {
	t.Parallel()
	s, ctx := newSite(t), t.Context()
	token := func(name string, scope access.Scope) access.Person {
		return access.Person{Name: name, Role: access.Submitter, Scope: scope}
	}
	own := access.Scope{CancelOwn: true}
	shop := token("shop", own)
	expect := func(p access.Person, request string, want int, text string) {
		t.Helper()
		if status, body := s.send(p, request); status != want || !strings.Contains(body, text) {
			t.Fatalf("%+v: %s: %d %s, want %d %s", p, request, status, body, want, text)
		}
	}
	cancel := func(id string) string {
		return "POST /api/v1/tasks/" + url.PathEscape(id) + `/cancel {"reason":"withdrawn"}`
	}

	const submit = `POST /api/v1/tasks {"task_id":"order","workflow":"w"}`
	expect(shop, submit, http.StatusOK, "")
	expect(token("sho", own), submit, http.StatusOK, `"existed":true`)
	expect(token("sho", own), cancel("order"), http.StatusForbidden, "that it submitted")
	expect(token("shop", access.Scope{}), cancel("order"), http.StatusForbidden, "cancel=own")
	expect(token("shop", access.Scope{CancelOwn: true, Tenants: "acme"}), cancel("order"), http.StatusNotFound, "")
	expect(shop, cancel("absent"), http.StatusNotFound, "")
	expect(shop, cancel("order"), http.StatusOK, "")
	expect(shop, cancel("order"), http.StatusConflict, "problem:terminal")
	if got := s.Text(`SELECT string_agg(actor || ' ' || reason, ',') FROM leasehold.audit_log WHERE action = 'cancel'`); got != "shop withdrawn" {
		t.Errorf("the audit log has %q", got)
	}

	run, err := s.Operator.RetryTask(ctx, store.RetryTask{TaskID: "order", Fresh: true, Actor: founder})
	if err != nil {
		t.Fatal(err)
	}
	expect(token(founder.Name, own), cancel("order"), http.StatusForbidden, "that it submitted")
	expect(shop, "POST /api/v1/runs/"+run.String()+`/cancel {"reason":"r"}`, http.StatusForbidden, "")
	s.chargeWithUndo(run)
	expect(shop, cancel("order"), http.StatusOK, run.String())
	expect(shop, cancel("compensate/"+run.String()), http.StatusForbidden, "that it submitted")

	expect(shop, `POST /api/v1/tasks/cart/signals {"name":"item","start":{"task_id":"cart","workflow":"w"}}`, http.StatusOK, "")
	expect(shop, cancel("cart"), http.StatusOK, "")

	child := s.startChild(s.create(store.Actor{Name: "shop"}, store.NewTask{TaskID: "parent", Workflow: "w"}))
	expect(shop, cancel(string(child)), http.StatusForbidden, "that it submitted")
}

func TestEveryRouteRefusesAPathThatIsNotText(t *testing.T) {
	t.Parallel()
	s := newSite(t)
	for _, route := range s.routes() {
		if !strings.Contains(route, " /api/") || !strings.Contains(route, "{") {
			continue
		}
		for _, bad := range []string{"%00", "a%ff"} {
			request := strings.NewReplacer("{id}", bad, "{name}", bad).Replace(route)
			status, body := s.send(user(access.Admin, ""), request)
			if status != http.StatusUnprocessableEntity || !strings.Contains(body, `"location":"path.`) || !strings.Contains(body, "problem:invalid") {
				t.Errorf("%s: %d %s", request, status, body)
			}
		}
	}
}
