package api_test

import (
	"encoding/json"
	"errors"
	"net/http"
	"net/url"
	"reflect"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/leasehold/leasehold/internal/api"
	"github.com/leasehold/leasehold/pkg/client"
	"github.com/leasehold/leasehold/pkg/protocol"
	"github.com/leasehold/leasehold/pkg/store"
	"github.com/leasehold/leasehold/pkg/tools"
)

// hidden is a value that must appear in no response.
const hidden = "4242-4242-4242-4242"

func path(parts ...string) string {
	out := api.Prefix
	for _, p := range parts {
		out += "/" + url.PathEscape(p)
	}
	return out
}

func runID(t *testing.T) protocol.RunID {
	t.Helper()
	id, err := protocol.ParseRunID("00000000-0000-7000-8000-000000000001")
	if err != nil {
		t.Fatal(err)
	}
	return id
}

// The client calls every documented operation. Results are compared with the store, and each
// response is validated against the OpenAPI document.
func TestClientCoversEveryDocumentedOperation(t *testing.T) {
	t.Parallel()
	s := setup(t, nil)
	ctx := t.Context()
	vera, otto, olga, ada := s.as("vera"), s.as("otto"), s.as("olga"), s.as("ada")
	why := store.Actor{Name: "somebody else", Reason: "a test"}
	must := func(what string, err error) {
		t.Helper()
		if err != nil {
			t.Errorf("%s: %v", what, err)
		}
	}

	if me, err := otto.Me(ctx); err != nil || me != (client.Me{Name: "otto", Role: "operator", Version: "test"}) {
		t.Errorf("me: %+v, %v", me, err)
	}
	tasks := []store.NewTask{
		{TaskID: "t-1", Workflow: "w", Input: json.RawMessage(`{"n":12345678901234567890}`), Deadline: time.Now().Add(time.Hour)},
		{TaskID: "t/2", Workflow: "w", Queue: "bulk", AvailableAt: time.Now().Add(time.Hour)},
	}
	made, err := otto.CreateTasks(ctx, why, tasks)
	if err != nil || len(made) != 2 || made[0].Err != nil || made[0].Existed || made[0].TaskID != "t-1" {
		t.Fatalf("create: %+v, %v", made, err)
	}
	again, err := otto.CreateTasks(ctx, why, append(tasks, store.NewTask{TaskID: "t-1", Workflow: "other"}))
	if err != nil || !again[0].Existed || again[0].RunID != made[0].RunID || !errors.Is(again[2].Err, protocol.ErrTaskConflict) {
		t.Errorf("create once more: %+v, %v", again, err)
	}
	if got := s.say("otto", "POST", path("tasks"), `{"task_id":"t-3","workflow":"w"}`, nil); got.status != 200 || !strings.Contains(got.body, `"existed":false`) {
		t.Errorf("create one: %+v", got)
	}
	run := made[0].RunID
	same := func(what string, got any, gotErr error, want any, wantErr error) {
		t.Helper()
		a, _ := json.Marshal(got)
		b, _ := json.Marshal(want)
		var x, y any
		_ = json.Unmarshal(a, &x)
		_ = json.Unmarshal(b, &y)
		if gotErr != nil || wantErr != nil || !reflect.DeepEqual(x, y) {
			t.Errorf("%s: %s (%v), and the store says %s (%v)", what, a, gotErr, b, wantErr)
		}
	}
	{
		got, err := vera.GetTask(ctx, "t/2")
		want, err2 := s.Operator.GetTask(ctx, "t/2")
		same("task", got, err, want, err2)
	}
	{
		got, err := vera.TaskResult(ctx, "t/2", time.Millisecond)
		want, err2 := s.Operator.TaskResult(ctx, "t/2", 0)
		same("result", got, err, want, err2)
		_, err = vera.TaskValue(ctx, "t/2", "quote", "", 0)
		must("value", err)
	}
	{
		got, err := vera.GetRun(ctx, run)
		want, err2 := s.Operator.GetRun(ctx, run)
		same("run", got, err, want, err2)
	}
	{
		got, err := vera.ListTasks(ctx, store.Page{Limit: 2})
		want, err2 := s.Operator.ListTasks(ctx, store.Page{Limit: 2})
		same("tasks", got, err, want, err2)
	}
	{
		got, err := vera.ListRuns(ctx, store.RunFilter{TaskID: "t-1"}, store.Page{Limit: 10})
		want, err2 := s.Operator.ListRuns(ctx, store.RunFilter{TaskID: "t-1"}, store.Page{Limit: 10})
		same("runs of a task", got, err, want, err2)
	}
	if got := s.say("vera", "GET", path("tasks", "t-1", "runs"), "", nil); got.status != 200 || !strings.Contains(got.body, run.String()) {
		t.Errorf("runs of a task: %+v", got)
	}

	continueBlockedRun(t, s)
	listStepsAndApplyBulk(t, s)
	if plan, err := vera.PlanCancel(ctx, "t-1", false); err != nil || plan.RunID != run || plan.Total != 0 {
		t.Errorf("plan a cancellation: %+v, %v", plan, err)
	}
	s.Plan("kept", tools.Capabilities{Class: tools.ClassNone, MaxRequestMS: 1}, `{}`)
	_, err = otto.CancelKeepingEffects(ctx, protocol.TaskID(s.Text(`SELECT leasehold.run_task(run_id) FROM leasehold.tool_operations WHERE tool_name = 'kept'`)), why)
	must("cancel and keep the effects", err)
	must("cancel", otto.CancelRun(ctx, run, why))
	if err := otto.CancelRun(ctx, run, why); !errors.Is(err, protocol.ErrTerminal) {
		t.Errorf("cancel once more: %v", err)
	}
	if plan, err := otto.PlanRetry(ctx, store.RetryTask{TaskID: "t-1"}); err != nil || plan.Refusal != "" {
		t.Errorf("dry run: %+v, %v", plan, err)
	}
	if family, err := otto.TaskEffects(ctx, "t-1"); err != nil || family.Total != 0 {
		t.Errorf("effects: %+v, %v", family, err)
	}
	next, err := otto.RetryTask(ctx, store.RetryTask{TaskID: "t-1", Actor: why})
	if err != nil || next == run {
		t.Errorf("retry: %s, %v", next, err)
	}
	if _, err := otto.RetryTask(ctx, store.RetryTask{TaskID: "t-1", Actor: why}); !errors.Is(err, protocol.ErrRunLive) {
		t.Errorf("retry once more: %v", err)
	}
	s.Exec(`SELECT leasehold.submit_task('unwanted', 'wf')`)
	if got := s.say("otto", "POST", path("tasks", "unwanted", "cancel"), `{"reason":"a test"}`, nil); got.status != 200 {
		t.Errorf("cancel a task: %+v", got)
	}

	// The server adds this to the store's view.
	const lastResponse = "read: connection reset by peer"
	doubt := s.Doubt("mail", mail, `{"to":"ann"}`)
	parts, err := protocol.ParseOperationID(doubt)
	if err != nil {
		t.Fatal(err)
	}
	{
		got, err := vera.GetOperation(ctx, doubt)
		want, err2 := s.Operator.GetOperation(ctx, doubt)
		want.LastResponse = lastResponse
		same("operation", got, err, want, err2)
	}
	{
		got, err := vera.OperationEvents(ctx, doubt)
		want, err2 := s.Operator.OperationEvents(ctx, doubt)
		same("events", got, err, want, err2)
	}
	{
		got, err := vera.LeaseTerms(ctx, parts.RunID)
		want, err2 := s.Operator.LeaseTerms(ctx, parts.RunID)
		same("terms", got, err, want, err2)
	}
	if journal, err := vera.RunJournal(ctx, parts.RunID, 0, 100); err != nil || len(journal) == 0 || journal[0].Revision != 1 || journal[0].Owner.IsZero() {
		t.Errorf("journal: %+v, %v", journal, err)
	}
	{
		got, err := vera.RunEvents(ctx, parts.RunID, 100)
		want, err2 := s.Operator.RunEvents(ctx, parts.RunID, 100)
		same("events of a run", got, err, want, err2)
	}
	if o, err := vera.BrowseOverview(ctx); err != nil || o.Unknown != 1 || o.OldestUnknown <= 0 {
		t.Errorf("overview: %+v, %v", o, err)
	}
	if w, err := vera.WorkerLoads(ctx); err != nil || len(w) != 1 || w[0].Leases == 0 || w[0].NextExpiry <= 0 {
		t.Errorf("workers: %+v, %v", w, err)
	}
	if stuck, err := vera.StuckRuns(ctx, store.StuckQuery{Tenants: []string{"default"}}); err != nil || len(stuck.Groups) == 0 {
		t.Errorf("stuck runs: %+v %v", stuck, err)
	}
	if n, err := vera.CountInbox(ctx); err != nil || n == 0 {
		t.Errorf("inbox count: %d %v", n, err)
	}
	if l, err := vera.FleetSessions(ctx); err != nil || len(l) == 0 {
		t.Errorf("fleet: %+v, %v", l, err)
	}
	if got := s.say("vera", "GET", path("runs", parts.RunID.String(), "operations"), "", nil); got.status != 200 || !strings.Contains(got.body, string(doubt)) {
		t.Errorf("operations of a run: %+v", got)
	}
	for name, f := range map[string]store.OperationFilter{
		"in doubt": {Status: protocol.OperationUnknown}, "of a run": {RunID: parts.RunID}, "for a person": {NeedsPerson: true, Awake: true}, "nobody's": {Unassigned: true},
	} {
		got, err := vera.ListOperations(ctx, f, store.Page{Limit: 10})
		want, err2 := s.Operator.ListOperations(ctx, f, store.Page{Limit: 10})
		for i := range want {
			want[i].LastResponse = lastResponse
		}
		same("operations "+name, got, err, want, err2)
		if len(got) != 1 {
			t.Errorf("operations %s: %d", name, len(got))
		}
	}
	if items, err := vera.BrowseInbox(ctx, false); err != nil || len(items) != 1 || items[0].OperationID != doubt || items[0].Waiting != store.WaitingDecision {
		t.Errorf("inbox: %+v, %v", items, err)
	}
	may, err := vera.Choices(ctx, doubt)
	if err != nil || !slices.ContainsFunc(may, func(c tools.Choice) bool { return c.Decision == tools.DecideHappened && c.Allowed }) {
		t.Errorf("choices: %+v, %v", may, err)
	}
	o, _ := s.Operator.GetOperation(ctx, doubt)
	must("assign", otto.AssignOperation(ctx, store.Assignment{OperationID: doubt, Revision: o.Revision, To: "olga", Actor: why}))
	o, _ = s.Operator.GetOperation(ctx, doubt)
	if at, err := otto.SnoozeOperation(ctx, store.Snooze{OperationID: doubt, Revision: o.Revision, For: time.Hour, Actor: why}); err != nil || time.Until(at) < 50*time.Minute {
		t.Errorf("snooze: %s, %v", at, err)
	}
	o, _ = s.Operator.GetOperation(ctx, doubt)
	if _, err := otto.SnoozeOperation(ctx, store.Snooze{OperationID: doubt, Revision: o.Revision, Until: time.Now().Add(2 * time.Hour), Actor: why}); err != nil {
		t.Errorf("snooze until: %v", err)
	}
	if got, err := otto.QueryDoubts(ctx, []protocol.OperationID{doubt}, "", why); err != nil || got.CannotBeAsked != 1 {
		t.Errorf("query: %+v, %v", got, err)
	}
	if _, err := otto.QueryDoubts(ctx, nil, "", why); err != nil {
		t.Errorf("query all: %v", err)
	}
	o, _ = s.Operator.GetOperation(ctx, doubt)
	if _, err := olga.DecideOperation(ctx, store.Decision{OperationID: doubt, Revision: o.Revision - 1, Status: protocol.OperationSucceeded, Actor: why}); !errors.Is(err, protocol.ErrConflict) {
		t.Errorf("decide what has changed: %v", err)
	}
	if rev, err := olga.DecideOperation(ctx, store.Decision{
		OperationID: doubt, Revision: o.Revision, Status: protocol.OperationSucceeded, RemoteID: "m_1", Result: json.RawMessage(`{"id":1}`), Actor: why,
	}); err != nil || rev != o.Revision+1 || s.Status(doubt) != protocol.OperationSucceeded {
		t.Errorf("decide: %d, %v, and it is %s", rev, err, s.Status(doubt))
	}
	if err := olga.AuthorizeResend(ctx, doubt, o.Revision+1, true, why); err == nil {
		t.Error("what has succeeded is sent again")
	}

	second := s.Doubt("mail", mail, `{"to":"bob"}`)
	o, _ = s.Operator.GetOperation(ctx, second)
	must("settle", olga.SettleOperation(ctx, store.Settlement{OperationID: second, Revision: o.Revision, External: "OPS-1", Actor: why}))
	once := s.Plan("payout", tools.Capabilities{Class: tools.ClassNone, MaxRequestMS: 1, OnceWithinMS: 3_600_000}, `{}`)[0]
	s.Succeed("payout")
	must("allow a repeat", olga.AllowRepeat(ctx, once, why))
	must("stop", olga.StopOperation(ctx, s.Doubt("copy", tools.Capabilities{Class: tools.ClassDeterministicID, HeartbeatMS: 60_000}, `{}`), why))
	third := s.Doubt("mail", mail, `{"to":"cid"}`)
	o, _ = s.Operator.GetOperation(ctx, third)
	must("resend", olga.AuthorizeResend(ctx, third, o.Revision, true, why))
	waits := s.Plan("wire", wire, `{"sum":1}`, `{"sum":2}`)
	// Only the Python and TypeScript clients use this list.
	if got := s.say("vera", http.MethodGet, "/api/v1/inbox/approvals?tool=wire", "", nil); !strings.Contains(got.body, `"request":{"sum":2}`) {
		t.Errorf("approvals: %d %s", got.status, got.body)
	}
	for i, id := range waits {
		o, _ = s.Operator.GetOperation(ctx, id)
		a := store.Approval{OperationID: id, Digest: o.Digest, ValidFor: time.Hour, Actor: why}
		if i == 0 {
			must("approve", olga.ApproveOperation(ctx, a))
		} else {
			a.OperationID, err = olga.AmendOperation(ctx, store.Amendment{OperationID: id, Digest: o.Digest, Request: []byte(`{"n":7}`), Actor: why})
			must("amend", err)
			_, a.Digest, _ = protocol.DigestRequest([]byte(`{"n":7}`))
			must("deny", olga.DenyOperation(ctx, a))
		}
	}
	if _, err := olga.AcknowledgeContradiction(ctx, doubt, why); !errors.Is(err, protocol.ErrConflict) && !errors.Is(err, protocol.ErrNotFound) && !errors.Is(err, protocol.ErrNotAllowed) {
		t.Errorf("acknowledge what does not contradict: %v", err)
	}
	s.Exec(`INSERT INTO leasehold.operation_journal (operation_id, revision, entry, kind, from_status, to_status, basis, trusted, created_at)
		VALUES ($1, 9, nextval('leasehold.operation_evidence_seq'), 'contradiction', 'succeeded', 'failed_final', 'rejected', true, clock_timestamp())`, string(doubt))
	if n, err := olga.AcknowledgeContradiction(ctx, doubt, why); err != nil || n != 1 {
		t.Errorf("acknowledge: %d, %v", n, err)
	}

	since, err := otto.PauseQueue(ctx, "bulk", why)
	if err != nil || time.Since(since) > time.Minute {
		t.Errorf("pause queue: %s, %v", since, err)
	}
	queues, err := vera.ListQueues(ctx)
	if err != nil || !slices.ContainsFunc(queues, func(q store.QueueView) bool { return q.Queue == "bulk" && q.Pause != nil && q.Pause.Actor == "otto" }) {
		t.Errorf("queues: %+v, %v", queues, err)
	}
	must("resume queue", otto.ResumeQueue(ctx, "bulk", why))
	useSchedules(t, otto, vera, why)
	if _, err := otto.HoldTool(ctx, store.ToolHold{Tool: "other", For: time.Hour, Actor: why}); err != nil {
		t.Errorf("pause tool: %v", err)
	}
	list, err := vera.ListTools(ctx)
	if err != nil || len(list) != 3 || list[0].Name != "charge" || !list[0].Configured || list[2].Name != "other" || list[2].PausedUntil == nil {
		t.Errorf("tools: %+v, %v", list, err)
	}
	must("resume tool", otto.ReleaseTool(ctx, "other", why))

	must("close the gate", ada.SetGate(ctx, "no_dispatch", why))
	if c, err := vera.Contract(ctx); err != nil || c.State != "no_dispatch" {
		t.Errorf("gate: %+v, %v", c, err)
	}
	must("open the gate", ada.SetGate(ctx, "open", why))
	entries, err := vera.ListAudit(ctx, store.AuditQuery{}, 0)
	if err != nil || len(entries) < 12 {
		t.Errorf("audit: %d, %v", len(entries), err)
	}
	for _, e := range entries {
		if e.Actor == why.Name || e.Actor == "otto" && e.Reason != why.Reason && e.Action != "create_task" && !strings.HasPrefix(e.Action, "create") {
			t.Errorf("the audit log has %+v", e)
		}
	}

	ended := s.Text(`SELECT min(task_id) FROM leasehold.agent_tasks t
	  WHERE (SELECT status FROM leasehold.agent_runs r WHERE r.run_id = t.active_run_id) = 'cancelled'`)
	for _, err := range vera.TaskEvents(ctx, protocol.TaskID(ended), "") {
		must("stream", err)
	}

	for at, item := range s.doc.Paths.Map() {
		for method, op := range item.Operations() {
			if s.seen[op.OperationID] == 0 {
				t.Errorf("%s %s (%s) was never answered with 200 here", method, at, op.OperationID)
			}
		}
	}
}

func TestInvalidRequestsNameTheProblem(t *testing.T) {
	t.Parallel()
	s := setup(t, nil)
	id := string(s.Doubt("mail", mail, `{"to":"ann"}`))
	run := "00000000-0000-7000-8000-000000000001"
	for _, c := range []struct {
		name, person, method, path, body string
		change                           func(*http.Request)
		status                           int
		says                             string
	}{
		{"nobody", "", "GET", path("runs"), "", nil, 401, "send a token"},
		{"a stranger", "mallory", "GET", path("runs"), "", nil, 401, "send a token"},
		{"nobody reads the document", "", "GET", path("openapi.json"), "", nil, 401, "send a token"},
		{"nobody finds out what there is", "", "GET", path("nothing"), "", nil, 401, "send a token"},
		{"a viewer reads", "vera", "GET", path("runs"), "", nil, 200, "items"},
		{"a viewer creates nothing", "vera", "POST", path("tasks"), `{"task_id":"t","workflow":"w"}`, nil, 403, "nothing was done"},
		{"a viewer decides nothing", "vera", "POST", path("operations", id, "resolve"), `{"revision":2,"happened":true,"reason":"x"}`, nil, 403, "nothing was done"},
		{"an operator does not set the gate", "otto", "PUT", path("gate"), `{"state":"closed","reason":"x"}`, nil, 403, "requires admin"},
		{"no such path", "vera", "GET", path("nothing"), "", nil, 404, "openapi.json"},
		{"no such method", "vera", "DELETE", path("runs"), "", nil, 405, "GET"},
		{"no such run", "vera", "GET", path("runs", run), "", nil, 404, "not-found"},
		{"no run's id", "vera", "GET", path("runs", "x"), "", nil, 422, "path.id"},
		{"no such task", "vera", "GET", path("tasks", "x"), "", nil, 404, "not-found"},
		{"no such operation", "otto", "POST", path("operations", "x", "resolve"), `{"revision":2,"happened":true,"reason":"x"}`, nil, 404, "not-found"},
		{"a status that there is not", "vera", "GET", path("runs") + "?status=x", "", nil, 422, "query.status"},
		{"a limit", "vera", "GET", path("runs") + "?limit=0", "", nil, 422, "query.limit"},
		{"a limit that is no number", "vera", "GET", path("runs") + "?limit=x", "", nil, 422, "query.limit"},
		{"a cursor", "vera", "GET", path("runs") + "?cursor=x", "", nil, 422, "query.cursor"},
		{"a cursor of another version", "vera", "GET", path("audit") + "?cursor=2MQ", "", nil, 422, "query.cursor"},
		{"an age", "vera", "GET", path("runs") + "?since=yesterday", "", nil, 422, "query.since"},
		{"no JSON", "otto", "POST", path("tasks"), `{`, nil, 400, "unexpected"},
		{"another type", "otto", "POST", path("tasks"), `{"task_id":"t","workflow":"w"}`, func(r *http.Request) { r.Header.Set("Content-Type", "text/plain") }, 415, ""},
		{"an unknown field", "otto", "POST", path("tasks"), `{"task_id":"t","workflow":"w","ttl":1}`, nil, 422, "body.ttl"},
		{"a field that is missing", "otto", "POST", path("tasks"), `{"task_id":"t"}`, nil, 422, "workflow"},
		{"a field of another kind", "otto", "POST", path("tasks"), `{"task_id":"t","workflow":"w","priority":"high"}`, nil, 422, "body.priority"},
		{"a batch of none", "otto", "POST", path("task-batches"), `{"tasks":[]}`, nil, 422, "body.tasks"},
		{"too much", "otto", "POST", path("tasks"), `{"task_id":"t","workflow":"` + strings.Repeat("w", 17<<20) + `"}`, nil, 413, ""},
		{"no reason", "otto", "POST", path("queues", "bulk", "pause"), `{}`, nil, 422, "reason"},
		{"an empty reason", "otto", "POST", path("queues", "bulk", "pause"), `{"reason":""}`, nil, 422, "body.reason"},
		{"a queue that is not paused", "otto", "POST", path("queues", "bulk", "resume"), `{"reason":"x"}`, nil, 409, "not-allowed"},
		{"a duration", "otto", "POST", path("tools", "mail", "pause"), `{"reason":"x","for":"long"}`, nil, 422, "body.for"},
		{"both of two", "otto", "POST", path("operations", id, "settle"), `{"revision":2,"reason":"x","external":"a","compensated_by":"b"}`, nil, 422, "body.compensated_by"},
		{"neither of two", "otto", "POST", path("operations", id, "snooze"), `{"revision":2,"reason":"x"}`, nil, 422, "body.for"},
		{"another revision", "otto", "POST", path("operations", id, "resolve"), `{"revision":1,"happened":true,"reason":"x"}`, nil, 409, "urn:leasehold:problem:conflict"},
		{"an operator decides", "otto", "POST", path("operations", id, "resolve"), `{"revision":2,"happened":true,"reason":"x"}`, nil, 200, "done"},
		{"once", "olga", "POST", path("operations", id, "resolve"), `{"revision":2,"happened":true,"reason":"x"}`, nil, 409, "urn:leasehold:problem:"},
	} {
		got := s.say(c.person, c.method, c.path, c.body, c.change)
		if got.status != c.status || !strings.Contains(got.body, c.says) {
			t.Errorf("%s: %d %.400s; want %d, %q", c.name, got.status, got.body, c.status, c.says)
		}
		if kind := got.header.Get("Content-Type"); got.status != 200 && !strings.HasPrefix(kind, "application/problem+json") {
			t.Errorf("%s: %d is told as %s: %.200s", c.name, got.status, kind, got.body)
		}
		if got.header.Get("Cache-Control") != "no-store" || got.header.Get("X-Content-Type-Options") != "nosniff" {
			t.Errorf("%s: headers %v", c.name, got.header)
		}
	}
}

func TestResponsesOmitHiddenFields(t *testing.T) {
	t.Parallel()
	s := setup(t, nil)
	secret := mail
	secret.Hidden = &tools.Hidden{Request: []string{"/card"}, Evidence: []string{"/error"}}
	id := s.Doubt("mail", secret, `{"card":"`+hidden+`","to":"ann"}`)
	p, err := protocol.ParseOperationID(id)
	if err != nil {
		t.Fatal(err)
	}
	run := p.RunID.String()
	s.Exec(`UPDATE leasehold.agent_runs SET checkpoint = jsonb_build_object('note', $2::text), revision = revision + 1 WHERE run_id = $1`, run, hidden)
	for _, at := range []string{
		path("operations"), path("operations") + "?run_id=" + run, path("operations", string(id)), path("operations", string(id), "events"),
		path("operations", string(id), "choices"), path("inbox"), path("runs"), path("runs", run), path("runs", run, "operations"),
		path("runs", run, "journal"), path("runs", run, "events"), path("audit"),
	} {
		if got := s.say("ada", "GET", at, "", nil); got.status != 200 || strings.Contains(got.body, hidden) {
			t.Errorf("%s: %d, and shows what is hidden: %s", at, got.status, got.body)
		}
	}
	if got := s.say("ada", "GET", path("operations", string(id)), "", nil); !strings.Contains(got.body, "ann") {
		t.Error("nor what is not hidden")
	}
}

func TestSecondPersonRuleNeedsTwoOperators(t *testing.T) {
	t.Parallel()
	s := setup(t, nil)
	id := s.Doubt("mail", two, `{"to":"ann"}`)
	d := store.Decision{OperationID: id, Revision: 2, Status: protocol.OperationSucceeded, Actor: store.Actor{Reason: "seen"}}
	for _, who := range []string{"otto", "otto"} {
		if _, err := s.as(who).DecideOperation(t.Context(), d); !errors.Is(err, protocol.ErrSecondPerson) {
			t.Errorf("%s: %v", who, err)
		}
	}
	if _, err := s.as("olga").DecideOperation(t.Context(), d); err != nil || s.Status(id) != protocol.OperationSucceeded {
		t.Errorf("the second: %v, and it is %s", err, s.Status(id))
	}
}

func TestReadOnlyAPIRejectsActions(t *testing.T) {
	t.Parallel()
	s := setup(t, func(o *api.Options) { o.ReadOnly = true })
	if got := s.say("ada", "POST", path("tasks"), `{"task_id":"t","workflow":"w"}`, nil); got.status != 403 || !strings.Contains(got.body, "is read-only") {
		t.Errorf("create: %+v", got)
	}
	if got := s.say("vera", "GET", path("runs"), "", nil); got.status != 200 {
		t.Errorf("runs: %+v", got)
	}
}

// Without a database, an action that may have taken effect must not be reported as failed.
func TestActionWithoutDatabaseHasUnknownOutcome(t *testing.T) {
	t.Parallel()
	s := setup(t, nil)
	back := s.CutOff()
	defer back()
	err := s.as("otto").CancelRun(t.Context(), runID(t), store.Actor{Reason: "x"})
	if !errors.Is(err, protocol.ErrOutcomeUnknown) {
		t.Errorf("cancel: %v", err)
	}
}
