package control_test

import (
	"context"
	"encoding/json"
	"fmt"
	"net/http"
	"net/http/httptest"
	"net/url"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/leasehold/leasehold/internal/access"
	"github.com/leasehold/leasehold/internal/api"
	"github.com/leasehold/leasehold/internal/console"
	"github.com/leasehold/leasehold/internal/control"
	"github.com/leasehold/leasehold/internal/testutil/ledgertest"
	"github.com/leasehold/leasehold/internal/testutil/pgtest"
	"github.com/leasehold/leasehold/pkg/protocol"
	"github.com/leasehold/leasehold/pkg/store"
	"github.com/leasehold/leasehold/pkg/tools"
)

func TestMain(m *testing.M) { pgtest.Main(m) }

var founder = store.Actor{Name: "founder", Reason: "a test"}

// site is an API and a console on one database. Requests are made by the user in their context.
type site struct {
	*ledgertest.Scene

	t       *testing.T
	service *control.Service
	api     *api.API
	console *console.Console
}

type userKey struct{}

func newSite(t *testing.T) *site {
	t.Helper()
	s := &site{Scene: ledgertest.New(t), t: t}
	s.service = control.New(s.Operator, control.Options{})
	who := func(r *http.Request) (access.Person, bool) {
		p, ok := r.Context().Value(userKey{}).(access.Person)
		return p, ok
	}
	var err error
	if s.api, err = api.New(api.Options{Control: s.service, Who: who}); err != nil {
		t.Fatal(err)
	}
	if s.console, err = console.New(console.Options{Control: s.service, Who: who, Interval: time.Hour}); err != nil {
		t.Fatal(err)
	}
	return s
}

func user(role access.Role, tenants access.Names) access.Person {
	return access.Person{Name: "user", Role: role, Scope: access.Scope{Tenants: tenants}}
}

// shortRecorder ends a stream after its first events.
type shortRecorder struct {
	*httptest.ResponseRecorder
	stop func()
}

func (r shortRecorder) Flush() { r.stop() }

// send makes a request such as "POST /path body".
func (s *site) send(p access.Person, request string) (status int, body string) {
	method, rest, _ := strings.Cut(request, " ")
	path, body, _ := strings.Cut(rest, " ")
	ctx, stop := context.WithTimeout(context.WithValue(s.t.Context(), userKey{}, p), time.Minute)
	defer stop()
	r, w := httptest.NewRequestWithContext(ctx, method, path, strings.NewReader(body)), shortRecorder{httptest.NewRecorder(), stop}
	if access.IsAPI(r) {
		r.Header.Set("Content-Type", "application/json")
		s.api.ServeHTTP(w, r)
	} else {
		r.Header.Set("Content-Type", "application/x-www-form-urlencoded")
		s.console.ServeHTTP(w, r)
	}
	return w.Code, w.Body.String() + w.Header().Get("Location")
}

func (s *site) create(by store.Actor, task store.NewTask) protocol.RunID {
	s.t.Helper()
	created, err := s.Operator.CreateTasks(s.t.Context(), by, []store.NewTask{task})
	if err != nil || created[0].Err != nil {
		s.t.Fatal(err, created)
	}
	return created[0].RunID
}

// commit acquires a run and makes one write.
func (s *site) commit(run protocol.RunID, w store.Write) {
	s.t.Helper()
	a, err := s.Worker.AcquireLease(s.t.Context(), run, protocol.NewOwner(), ledgertest.LeaseTTL, "test")
	if err != nil {
		s.t.Fatal(err)
	}
	w.Lease, w.Expected, w.Call, w.TTL = a.Lease, a.Revision, protocol.NewCallID(), ledgertest.LeaseTTL
	if r := s.Worker.Commit(s.t.Context(), w); r.Err != nil {
		s.t.Fatal(r.Err)
	}
}

// hold registers an operation that waits for approval.
func (s *site) hold(tenant string, run protocol.RunID, c tools.Capabilities) store.NewOperation {
	s.t.Helper()
	c.Class, c.MaxRequestMS, c.Approval = tools.ClassNone, 1, true
	op := store.NewOperation{StepID: "pay", EffectVersion: 1, Tool: tenant + "-tool", Capabilities: c.Snapshot()}
	op.ID, _ = protocol.NewOperationID(tenant, run, op.StepID, 1)
	op.Body, op.Digest, _ = protocol.DigestRequest([]byte(`{}`))
	s.commit(run, store.Write{Kind: store.WritePlan, StepID: "plan", Operations: []store.NewOperation{op}})
	return op
}

func (s *site) startChild(parent protocol.RunID) protocol.TaskID {
	s.t.Helper()
	child := protocol.ChildTaskID(parent, "c")
	s.commit(parent, store.Write{
		Kind: store.WriteEvent, StepID: "c", Payload: fmt.Appendf(nil, `{"child": {"task_id": %q, "workflow": "w", "digest": "d", "input": 1}}`, child),
	})
	return child
}

// chargeWithUndo gives a run an effect that its cancellation undoes.
func (s *site) chargeWithUndo(run protocol.RunID) {
	s.t.Helper()
	call := store.NewOperation{StepID: "s", EffectVersion: 1, Tool: "charge", Capabilities: tools.Capabilities{Class: tools.ClassNone, MaxRequestMS: 1}.Snapshot()}
	call.ID, _ = protocol.NewOperationID("default", run, call.StepID, 1)
	call.Body, call.Digest, _ = protocol.DigestRequest([]byte(`{}`))
	s.commit(run, store.Write{
		Kind: store.WritePlan, StepID: "s", Operations: []store.NewOperation{call},
		Payload: fmt.Appendf(nil, `{"calls": [{"operation_id": %q, "step_id": "s", "compensate": {"tool": "refund", "request": {}}}]}`, call.ID),
	})
	s.Succeed("charge")
}

// ask parks a run on a question that the signal "answer" answers.
func (s *site) ask(run protocol.RunID) {
	s.t.Helper()
	question, _ := json.Marshal(protocol.Question{Step: "ask", Signal: "answer", Text: "Go on?", Example: json.RawMessage(`true`)})
	s.commit(run, store.Write{Kind: store.WritePark, Payload: fmt.Appendf(nil, `{"events": ["answer"], "any": true, "questions": [%s]}`, question)})
}

// tenant names the work of one tenant. Each name begins with "TENANT-".
type tenant struct {
	name string
	run  protocol.RunID
}

// populate gives a tenant an approval, a question, a blocked run, a cancelled run and a schedule.
func (s *site) populate(name string) tenant {
	s.t.Helper()
	create := func(id string) protocol.RunID {
		return s.create(founder, store.NewTask{TaskID: protocol.TaskID(name + "-" + id), Tenant: name, Workflow: name + "-flow", Queue: name + "-queue"})
	}
	run := create("task")
	s.hold(name, run, tools.Capabilities{})
	s.ask(create("asking"))
	s.commit(create("blocked"), store.Write{
		Kind: store.WritePark, Wait: store.Wait{Timeout: time.Hour},
		Payload: fmt.Appendf(nil, `{"since": %q, "blocked": {"reason": "r", "recorded": "a", "requested": "b"}}`, time.Now().Format(time.RFC3339)),
	})
	if err := s.Operator.CancelRun(s.t.Context(), create("ended"), founder); err != nil {
		s.t.Fatal(err)
	}
	s.schedule(name)
	return tenant{name, run}
}

func (s *site) schedule(tenant string) {
	s.t.Helper()
	n := store.NewSchedule{Name: tenant + "-nightly", Cron: "@daily", Task: store.NewTask{Tenant: tenant, Workflow: tenant + "-flow"}, Replace: true}
	if err := s.Operator.CreateSchedule(s.t.Context(), n, founder); err != nil {
		s.t.Fatal(err)
	}
}

// expand puts the tenant's ids into a request.
func (t tenant) expand(request string) string {
	run := t.run.String()
	op := t.name + "/" + run + "/pay/1"
	return strings.NewReplacer("$TENANT", t.name, "$TASK", t.name+"-task", "$SCHEDULE", t.name+"-nightly", "$RUN", run,
		"$TAIL", run[len(run)-4:], "$OP", op, "$ESCAPED", url.PathEscape(op)).Replace(request)
}

// anonymize removes the tenant's ids from a response.
func (t tenant) anonymize(response string) string {
	return strings.NewReplacer(t.run.String(), "$RUN", t.name, "$TENANT").Replace(response)
}

func (s *site) routes() []string {
	s.t.Helper()
	var doc struct {
		Paths map[string]map[string]json.RawMessage
	}
	raw, err := s.api.OpenAPI()
	if err != nil || json.Unmarshal(raw, &doc) != nil || len(doc.Paths) == 0 {
		s.t.Fatal("cannot read the OpenAPI document:", err)
	}
	// These two serve static files and the 404 page.
	routes := slices.DeleteFunc(slices.Clone(s.console.Routes()), func(r string) bool { return r == "GET /static/" || r == "GET /" })
	for path, methods := range doc.Paths {
		for method := range methods {
			routes = append(routes, strings.ToUpper(method)+" "+path)
		}
	}
	return routes
}
