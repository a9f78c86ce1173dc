package console_test

import (
	"encoding/json"
	"errors"
	"io"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/leasehold/leasehold/internal/access"
	"github.com/leasehold/leasehold/internal/control"
	"github.com/leasehold/leasehold/internal/testutil/ledgertest"
	"github.com/leasehold/leasehold/pkg/dispatcher"
	"github.com/leasehold/leasehold/pkg/protocol"
	"github.com/leasehold/leasehold/pkg/reconciler"
	"github.com/leasehold/leasehold/pkg/store"
	"github.com/leasehold/leasehold/pkg/tools"
	"github.com/leasehold/leasehold/pkg/tools/datapolicy"
	"github.com/leasehold/leasehold/pkg/tools/httptool"
)

var (
	unkeyed = tools.Capabilities{Class: tools.ClassNone, MaxRequestMS: 2000}
	keyed   = tools.Capabilities{Class: tools.ClassIdempotencyKey, RetentionMS: 86_400_000, MaxRequestMS: 2000}
)

func (s *scene) check(err error) {
	s.t.Helper()
	if err != nil {
		s.t.Fatal(err)
	}
}

// respond has a dispatcher and a reconciler call the tool signup, which always gives one response.
func (s *scene) respond(c tools.Capabilities, guard tools.Guard, status int, body string) protocol.OperationID {
	s.t.Helper()
	return s.respondWithPreset("", c, guard, status, body)
}

func (s *scene) respondWithPreset(preset string, c tools.Capabilities, guard tools.Guard, status int, body string) protocol.OperationID {
	s.t.Helper()
	service := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		w.WriteHeader(status)
		_, _ = io.WriteString(w, body)
	}))
	s.t.Cleanup(service.Close)
	tool := ledgertest.Tool(s.t, service.URL, "signup", c, 1, func(cfg *httptool.Config) { cfg.Preset = preset })
	tool.Guard = guard
	tool.Capabilities.Hidden = c.Hidden
	id := s.Plan("signup", tool.Capabilities, `{"card":"`+hidden+`"}`)[0]
	registry := ledgertest.Registry(s.t, tool)
	cfg := dispatcher.DefaultConfig()
	cfg.ClaimTTL = 8 * time.Second // a resend waits for its end
	d, err := dispatcher.New(cfg, s.Dispatcher, registry, slog.New(slog.DiscardHandler), dispatcher.Hooks{})
	s.check(err)
	ledgertest.Run(s.t, d)
	r, err := reconciler.New(reconciler.DefaultConfig(), s.Reconciler, registry, slog.New(slog.DiscardHandler), reconciler.Hooks{})
	s.check(err)
	ledgertest.Run(s.t, r)
	return id
}

// untilPageSays waits for a page that has all texts, and returns its text.
func (s *scene) untilPageSays(path string, texts ...string) (page string) {
	s.t.Helper()
	s.Until(path+" to say "+strings.Join(texts, ", "), func() bool {
		page = s.send("vera", path, "", nil).text()
		return !slices.ContainsFunc(texts, func(text string) bool { return !strings.Contains(page, text) })
	})
	return page
}

// expectViews waits for an operation's review, and requires texts on each page that shows it.
func (s *scene) expectViews(id protocol.OperationID, texts ...string) {
	s.t.Helper()
	s.Until("the review", func() bool { return s.Column(id, "attention") != "null" })
	for _, path := range []string{"/inbox", "/stuck", "/runs", "/operations", "/operations/" + string(id), "/runs/" + runOf(s.t, id)} {
		s.expect("vera", path, texts...)
	}
}

// announce returns the message of an event about an operation.
func (s *scene) announce(tool, event string, id protocol.OperationID, brief bool) string {
	s.t.Helper()
	parts, err := protocol.ParseOperationID(id)
	s.check(err)
	_, err = s.Reconciler.SendNotifications(s.t.Context(), store.NotificationRoute{
		Tool: tool, Events: []string{event}, Queue: "default", Brief: brief,
		Stuck: map[protocol.RunID]store.Cause{parts.RunID: {Kind: store.CauseRetrying, Since: time.Now(), OperationID: id}},
	})
	s.check(err)
	return s.Text(`SELECT input #>> '{steps,0,request,text}' FROM leasehold.agent_runs WHERE input #>> '{steps,0,tool}' = $1`, tool)
}

func TestEveryViewQuotesTheResponse(t *testing.T) {
	t.Parallel()
	for _, status := range []int{307, 409, 503} {
		t.Run(http.StatusText(status), func(t *testing.T) {
			t.Parallel()
			s := setup(t)
			id := s.respond(unkeyed, nil, status, "name\ntaken <b>`@all\x1b\u202e")
			s.expectViews(id, http.StatusText(status), "response: name taken <b>`@all\\u001b\\u202e", "!no response")
			for _, event := range []string{"review", "stuck"} {
				text := s.announce(event, event, id, false)
				if !strings.Contains(text, http.StatusText(status)) || !strings.Contains(text, "name taken &lt;b&gt;'＠all\\u001b\\u202e`") {
					t.Errorf("announced %q", text)
				}
			}
		})
	}
}

func TestResponseReachesOnlyThoseWhoMayReadEvidence(t *testing.T) {
	t.Parallel()
	s := setup(t)
	id := s.respond(unkeyed, nil, 503, "name taken")
	s.expectViews(id, "name taken")
	for _, text := range []string{s.announce("chat", "review", id, true), s.Text(`SELECT facts::text FROM leasehold.survey_runs()`)} {
		if strings.Contains(text, "name taken") || !strings.Contains(text, "signup") {
			t.Errorf("a brief notification or the survey is %s", text)
		}
	}
	for _, p := range []access.Person{
		{Name: "owner", Role: access.Viewer, Scope: access.Scope{Tenants: "default"}},
		{Name: "stranger", Role: access.Viewer, Scope: access.Scope{Tenants: "acme"}},
		{Name: "submitter", Role: access.Submitter},
	} {
		ctx := control.WithCaller(t.Context(), p)
		var seen strings.Builder
		out := json.NewEncoder(&seen)
		// A refusal must come without data too.
		inbox, _ := s.console.Control.BrowseInbox(ctx, false)
		stuck, _ := s.console.Control.StuckRuns(ctx, store.StuckQuery{})
		list, _ := s.console.Control.Operations(ctx, store.OperationFilter{}, store.Page{})
		one, _ := s.console.Control.GetOperation(ctx, id)
		result, _ := s.console.Control.TaskResult(ctx, "task-1", 0)
		s.check(errors.Join(out.Encode(inbox), out.Encode(stuck), out.Encode(list.Items), out.Encode(one), out.Encode(result)))
		if strings.Count(seen.String(), "name taken") != map[string]int{"owner": 4}[p.Name] {
			t.Errorf("the %s reads %s", p.Name, &seen)
		}
	}
}

func TestResponseIsMaskedBeforeItIsCut(t *testing.T) {
	t.Parallel()
	type rules = map[string]datapolicy.Action
	body := `{"pad":"` + strings.Repeat("x", 170) + `","card":"` + hidden + `"}`
	for name, c := range map[string]struct {
		policy datapolicy.Policy
		want   string
	}{
		"omitted request field": {datapolicy.Policy{Request: rules{"/card": datapolicy.ActionOmit}}, `"card":"***"`},
		"omitted result field":  {datapolicy.Policy{Result: rules{"/card": datapolicy.ActionOmit}}, `"card":"***"`},
		"omitted body":          {datapolicy.Policy{Evidence: rules{"/body": datapolicy.ActionOmit}}, "!xxx"},
		"masked result field":   {datapolicy.Policy{Result: rules{"/card": datapolicy.ActionMask}}, "!xxx"},
		"encrypted body":        {datapolicy.Policy{Evidence: rules{"/body": datapolicy.ActionEncrypt}}, "!xxx"},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			s := setup(t)
			sets, err := datapolicy.NewKeysets()
			s.check(err)
			keys, err := datapolicy.NewKeys(t.Context(), datapolicy.Source{Seal: string(sets.Seal), Digest: string(sets.Digest)})
			s.check(err)
			caps := unkeyed
			caps.Hidden = c.policy.Hidden()
			var guard tools.Guard
			if caps.Hidden == nil { // views must hide an omitted value even if the sender has stored it
				guard = datapolicy.NewGuard(&c.policy, keys)
			}
			id := s.respond(caps, guard, 503, body)
			s.expectViews(id, "HTTP 503", c.want, `!"card":"4242`, "!$sealed")
			if text := s.announce("chat", "review", id, false); strings.Contains(text, "last attempt") {
				t.Errorf("announced %s", text)
			}
		})
	}
}

func TestCallThatKeepsBeingResentHasACause(t *testing.T) {
	t.Parallel()
	for status, rule := range map[int]string{403: "{status: [403]", 409: "{status: [409]"} {
		t.Run(http.StatusText(status), func(t *testing.T) {
			t.Parallel()
			s := setup(t)
			s.respond(keyed, nil, status, "already refunded")
			page := s.untilPageSays("/stuck", "keeps being resent", http.StatusText(status), "already refunded", "answers", rule)
			if strings.Contains(page, "unavailable") {
				t.Errorf("the page says %s", page)
			}
		})
	}
}

func TestCallThatAWSDeniesIsNotBlamedOnAnOutage(t *testing.T) {
	t.Parallel()
	s := setup(t)
	s.respondWithPreset("aws", keyed, nil, http.StatusBadRequest, `{"__type":"AccessDeniedException"}`)
	if page := s.untilPageSays("/stuck", "keeps being resent", "AccessDeniedException", "{status: [400]"); strings.Contains(page, "unavailable") {
		t.Errorf("the page says %s", page)
	}
}

func TestResponseIsNotTakenForThatOfALaterRequest(t *testing.T) {
	t.Parallel()
	s := setup(t)
	id := s.Doubt("mail", mail, `{}`)
	s.rewrite(`INSERT INTO leasehold.operation_journal (operation_id, revision, entry, kind, evidence)
	  VALUES ('` + string(id) + `', 9, 0, 'resend', NULL),
	         ('` + string(id) + `', 9, 1, 'query', '{"reason":"r","asked":"unknown","answer":{"answer":{"status":200,"body":"all mail"}}}')`)
	s.expect("vera", "/inbox", "no response recorded; an earlier attempt: read: connection reset by peer; last query: status 200; response: all mail")
	if text := s.announce("chat", "review", id, false); strings.Contains(text, "all mail") || !strings.Contains(text, "an earlier attempt") {
		t.Errorf("announced %s", text)
	}
}
