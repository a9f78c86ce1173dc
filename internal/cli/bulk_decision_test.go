//go:build ci

package cli_test

import (
	"fmt"
	"html"
	"net/url"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/leasehold/leasehold/internal/tool/rules"
	"github.com/leasehold/leasehold/pkg/protocol"
)

// previewDecision makes a dry run for a tool, and returns the request that applies it.
func (s *served) previewDecision(via, decision, tool string) string {
	s.t.Helper()
	switch via {
	case "api":
		request := fmt.Sprintf(`/bulk/decide {"decision":%q,"tool":%q,"accept_duplicate":%t,"valid_for":"1h",`, decision, tool, decision == "resend")
		items := s.expect(via, request+`"dry_run":true}`, 200)[1:]
		// During a rollout, the dry run may have been answered by a later release.
		return request + `"reason":"outage",` + strings.ReplaceAll(items, `"operation_id"`, `"later":1,"operation_id"`)
	case "console":
		path := "/bulk/decide?decision=" + decision + "&tool=" + tool
		form := url.Values{"reason": {"outage"}, "valid_for": {"1h"}}
		for _, field := range regexp.MustCompile(`name="(item|accept_duplicate)" value="([^"]*)"`).FindAllStringSubmatch(s.expect(via, path, 200), -1) {
			form.Add(field[1], html.UnescapeString(field[2]))
		}
		return fmt.Sprint(path, " ", form.Encode(), "&confirm=", len(form["item"]))
	}
	verbs := strings.NewReplacer("happened", "resolve --happened", "did_not_happen", "resolve --did-not-happen", "resend", "resend --accept-duplicate")
	command := "operation " + verbs.Replace(decision) + " --tool " + tool
	return command + " --reason outage " + regexp.MustCompile(`--before \S+`).FindString(s.expect(via, command+" --dry-run", 200))
}

// expectDecisions compares the audited actions on an operation, followed by its status.
func (s *served) expectDecisions(id protocol.OperationID, want string) {
	s.t.Helper()
	got := s.Text(`SELECT coalesce(string_agg(action || ' ', '' ORDER BY audit_id), '') FROM leasehold.audit_log
	  WHERE operation_id = $1 AND reason = 'outage'`, string(id)) + string(s.Status(id))
	if got != want {
		s.t.Errorf("%s: %q, want %q", s.Column(id, "tool_name"), got, want)
	}
}

// loseResend returns an operation to the inbox, as a resend without a response does.
func (s *served) loseResend(id protocol.OperationID) {
	s.rewrite(`UPDATE leasehold.tool_operations SET revision = revision + 2, updated_at = clock_timestamp(),
	  attention = 'no response', next_attempt_at = NULL WHERE operation_id = '` + string(id) + `'`)
}

func TestDecisionByFilterReachesOnlyThePreviewedOperationsOnce(t *testing.T) {
	t.Parallel()
	s := serve(t)
	for _, via := range []string{"cli", "remote-cli", "api", "console"} {
		for _, c := range []struct{ decision, from, want string }{
			{"happened", "unknown", "resolve succeeded"},
			{"did_not_happen", "unknown", "resolve failed_final"},
			{"resend", "unknown", "authorize unknown"},
			{"approve", "prepared", "approve prepared"},
			{"deny", "prepared", "deny cancelled"},
		} {
			create := func(tool string) protocol.OperationID {
				if c.from == "unknown" {
					return s.Doubt(tool, unsafeTool, `{}`)
				}
				return s.Plan(tool, approvalTool, `{}`)[0]
			}
			tool := via + "-" + c.decision
			other, changed, first, second := create("other"), create(tool), create(tool), create(tool)
			request := s.previewDecision(via, c.decision, tool)
			later := create(tool)
			if c.from == "unknown" {
				s.loseResend(changed)
			} else {
				s.expect("cli", "operation approve --valid-for 1ms --reason expires "+string(changed), 200)
			}
			s.expect(via, request, 200)
			s.expect(via, request, 200)
			for id, want := range map[protocol.OperationID]string{first: c.want, second: c.want, other: c.from, changed: c.from, later: c.from} {
				s.expectDecisions(id, want)
			}
		}
	}
}

// answerResend takes the authorized resend of a tool as a reconciler, and returns it to the inbox with basis.
func (s *served) answerResend(tool, basis string) {
	s.t.Helper()
	s.rewrite(`UPDATE leasehold.tool_operations SET last_send_until = now() - interval '1 day', next_attempt_at = now()
	  WHERE next_attempt_at IS NOT NULL AND tool_name = '` + tool + `'`)
	outcome := s.Text(`SELECT r.outcome FROM leasehold.take_doubts($1, ARRAY[$2], '{1}', 60000, NULL) d,
	  leasehold.grant_resend(d.operation_id, $1, d.revision, gen_random_uuid(), 60000) g,
	  leasehold.resolve_operations(ARRAY[d.operation_id], ARRAY[$1], ARRAY[g.revision], ARRAY[gen_random_uuid()], ARRAY[d.request_digest],
	    '{unknown}', '{null}', '{null}', '{null}', ARRAY[$3], '{null}', '{review}', '{null}', 0) r`, protocol.NewOwner().String(), tool, basis)
	if outcome != "ok" {
		s.t.Fatal(outcome)
	}
}

func TestRepeatedResendByFilterFollowsOnlyAnUnexecutedResend(t *testing.T) {
	t.Parallel()
	s := serve(t)
	id := s.Doubt("mail", unsafeTool, `{}`)
	const command = "operation resend --tool mail --reason outage"
	s.expect("cli", command, 409, "duplicate must be accepted")
	s.expect("cli", command+" --accept-duplicate", 200)
	s.answerResend("mail", "not_executed")
	s.expect("remote-cli", command+" --accept-duplicate", 200)
	s.answerResend("mail", "unknown")
	next, cancelled := s.Doubt("mail", unsafeTool, `{}`), s.Doubt("mail", unsafeTool, `{}`)
	s.Cancel(cancelled)
	s.expect("remote-cli", command+" --accept-duplicate", 409, "may have been executed", "run has ended", "2 were skipped")
	s.expectDecisions(id, "authorize authorize unknown")
	s.expectDecisions(next, "authorize unknown")
	s.expectDecisions(cancelled, "unknown")
}

func TestResumeHastensAnAuthorizedResend(t *testing.T) {
	t.Parallel()
	s := serve(t)
	id := s.Doubt("mail", unsafeTool, `{}`)
	s.expect("cli", "operation resend --accept-duplicate --reason outage "+string(id), 200)
	s.rewrite(`UPDATE leasehold.tool_operations SET next_attempt_at = now() + interval '1 hour' WHERE next_attempt_at IS NOT NULL`)
	s.expect("cli", "tool resume mail --reason back", 200)
	if s.Text(`SELECT (next_attempt_at <= now())::text FROM leasehold.tool_operations WHERE operation_id = $1`, string(id)) != "true" {
		t.Error("the resend still waits")
	}
}

func TestResolutionByFilterSkipsAResultThatThePlanReads(t *testing.T) {
	t.Parallel()
	s, want := serve(t), map[protocol.OperationID]string{}
	// A reference also counts in a field that views mask.
	post := rules.Tool{Protected: []rules.Field{{Part: "request", Field: "/secret", Action: "omit-from-logs"}}}
	report := rules.Report{Role: "worker", Tools: map[string]rules.Tool{"post": post}}
	if _, err := rules.On(s.Worker.Pool()).NewProcess("worker", report).Report(t.Context(), time.Minute); err != nil {
		t.Fatal(err)
	}
	for steps, status := range map[string]string{
		`{"id":"step-0"}, {"id":"b","tool":"post","request":{"secret":{"$ref":"steps.step-0#/token"}}}`:             "unknown",
		`{"id":"step-0"}, {"id":"b","request":{"p":{"$ref":"steps.step-0#/id"}}}`:                                   "unknown",
		`{"id":"step-0","compensate":{"request":{"$ref":"result"}}}`:                                                "unknown",
		`{"id":"step-0"}, {"id":"b","request":{"$ref":"steps.step-01"},"compensate":{"request":{"$ref":"result"}}}`: "resolve succeeded",
	} {
		id := s.Doubt("mail", unsafeTool, `{}`)
		s.rewrite(`UPDATE leasehold.agent_runs SET workflow = 'plan', input = '{"steps":[` + steps + `]}' WHERE run_id = '` + s.Column(id, "run_id") + `'`)
		want[id] = status
	}
	once := unsafeTool
	once.OnceWithinMS = 3_600_000
	want[s.Doubt("mail", once, `7`)] = "unknown"
	s.Plan("mail", once, `7`)
	s.expect("remote-cli", "operation resolve --happened --tool mail --reason outage", 409,
		"reads /token", "reads /id", "its undo reads the whole result", "a repeat waits")
	for id, status := range want {
		s.expectDecisions(id, status)
	}
}

func TestDecisionByFilterNeedsTheSecondOperator(t *testing.T) {
	t.Parallel()
	s, tool := serve(t), unsafeTool
	tool.SecondPerson = true
	first, second := s.Doubt("mail", tool, `{}`), s.Doubt("mail", tool, `{}`)
	command := s.previewDecision("cli", "happened", "mail")
	s.expect("remote-cli", command, 409, "2 need a second operator")
	s.expect("console", s.previewDecision("console", "happened", "mail"), 200, "0 decided", "2 proposed")
	s.expectDecisions(first, "propose unknown")
	s.run(append(strings.Fields(command), "--config", s.config, "--actor", "olga")...)
	s.expectDecisions(first, "propose resolve succeeded")
	s.expectDecisions(second, "propose resolve succeeded")
}

func TestDecisionByFilterContinuesAfterASlowBatch(t *testing.T) {
	t.Parallel()
	s := serve(t)
	locked, next := s.Doubt("mail", unsafeTool, `{}`), s.Doubt("mail", unsafeTool, `{}`)
	tx, err := s.Probe().Begin(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = tx.Rollback(t.Context()) }()
	// The wait for this lock outlasts a batch.
	if _, err := tx.Exec(t.Context(), `SELECT FROM leasehold.tool_operations WHERE operation_id = $1 FOR UPDATE`, string(locked)); err != nil {
		t.Fatal(err)
	}
	page, form := s.expect("console", s.previewDecision("console", "resend", "mail"), 200, "1 left"), url.Values{}
	for _, field := range regexp.MustCompile(`type="hidden" name="(\w+)" value="([^"]*)"`).FindAllStringSubmatch(page, -1) {
		form.Add(field[1], html.UnescapeString(field[2]))
	}
	s.expect("console", "/bulk/decide?decision=resend&tool=mail "+form.Encode(), 200, "1 decided, 1 skipped", string(locked))
	s.expectDecisions(next, "authorize unknown")
}

func TestApprovalByFilterSkipsPossibleDuplicates(t *testing.T) {
	t.Parallel()
	s := serve(t)
	ids := s.Plan("pay", approvalTool, `1`, `2`, `3`)
	s.Exec(`SELECT leasehold.add_hold($1, 'failover'), leasehold.add_hold($2, 'intent')`, string(ids[0]), string(ids[1]))
	s.expect("cli", "operation approve --tenant default --reason outage", 409, "possible duplicate")
	for i, want := range []string{"prepared", "prepared", "approve prepared"} {
		s.expectDecisions(ids[i], want)
	}
}

func TestApprovalByFilterSkipsUndosAndAmendedRetries(t *testing.T) {
	t.Parallel()
	s := serve(t)
	for _, via := range []string{"cli", "remote-cli"} {
		first, undo, retry := s.Plan(via, approvalTool, `1`)[0], s.Plan(via, approvalTool, `2`)[0], s.Plan(via, approvalTool, `3`)[0]
		s.rewrite(fmt.Sprintf(`UPDATE leasehold.agent_tasks SET compensates = '%[1]s', task_id = 'compensate/%[1]s' WHERE active_run_id = '%[2]s';
		  UPDATE leasehold.agent_runs SET task_id = 'compensate/%[1]s', workflow = 'compensation' WHERE run_id = '%[2]s'`, s.Column(first, "run_id"), s.Column(undo, "run_id")))
		sameRun := s.Plan(via, approvalTool, `4`, `5`)
		s.expect("cli", "operation deny --reason replaced "+string(sameRun[0]), 200)
		s.rewrite(`UPDATE leasehold.tool_operations SET amended_version = 2 WHERE operation_id = '` + string(sameRun[0]) + `'`)
		s.rewrite(fmt.Sprintf(`UPDATE leasehold.agent_runs SET resumed_from = '%s' WHERE run_id = '%s'`, s.Column(first, "run_id"), s.Column(retry, "run_id")))
		// This retry has a child in which a request was amended.
		amended, child := s.Plan(via, approvalTool, `7`)[0], s.Plan("other", approvalTool, `8`)[0]
		s.rewrite(fmt.Sprintf(`UPDATE leasehold.agent_runs SET resumed_from = '%[1]s' WHERE run_id = '%[2]s';
		  INSERT INTO leasehold.child_tasks (task_id, parent_run_id) SELECT task_id, '%[2]s' FROM leasehold.agent_runs WHERE run_id = '%[3]s';
		  INSERT INTO leasehold.amended_steps VALUES ('%[3]s', 'step')`, s.Column(undo, "run_id"), s.Column(amended, "run_id"), s.Column(child, "run_id")))
		explained := s.Plan(via, approvalTool, `6`)[0]
		s.Exec(`SELECT leasehold.hold_for_approval($1, 'denied', now())`, string(explained))
		s.expect(via, "operation approve --reason outage --tool "+via, 409, "amendment")
		s.expectDecisions(first, "approve prepared")
		s.expectDecisions(sameRun[1], "prepared")
		s.expectDecisions(explained, "prepared")
		s.expectDecisions(undo, "prepared")
		s.expectDecisions(retry, "approve prepared")
		s.expectDecisions(amended, "prepared")
	}
}

func TestInvalidOrUnmatchedDecisionByFilterChangesNothing(t *testing.T) {
	t.Parallel()
	s := serve(t)
	id := s.Doubt("mail", unsafeTool, `{}`)
	const resolve = "operation resolve --happened --reason outage "
	for _, c := range []struct{ via, request, want string }{
		{"cli", resolve + "--after 2020-01-01T00:00:00Z", "--tool or a tenant"},
		{"cli", resolve + "--tool mail --tenant=", "--tenant must not be empty"},
		{"cli", resolve + "--tool mail --before today", "--before must be a time"},
		{"cli", resolve + "--tool mail --remote-id m1", "--remote-id cannot be combined"},
		{"cli", resolve + "--tool mail --did-not-happen", "exactly one"},
		{"cli", resolve + "--dry-run " + string(id), "cannot be combined with an id"},
		{"cli", "operation resend --tool mail", "--reason must be given"},
		{"api", `/bulk/decide {"decision":"happened","dry_run":true}`, "body.tool"},
		{"api", `/bulk/decide {"decision":"happened","tool":"mail","reason":"outage"}`, "body.items"},
		{"api", `/bulk/decide {"decision":"approve","tool":"mail","reason":"outage"}`, "body.valid_for"},
		{"console", "/bulk/decide?decision=settle&tool=mail", "must be happened"},
		{"console", s.previewDecision("console", "happened", "mail") + "0", "type the number"},
	} {
		s.expect(c.via, c.request, 422, c.want)
	}
	s.expect("cli", resolve+"--tenant acme", 200, "0 operation(s) match")
	s.expect("cli", resolve+"--tool mail --after 2999-01-01T00:00:00Z", 200, "0 operation(s) match")
	s.expect("cli", "operation snooze --for 1h --reason later "+string(id), 200)
	s.expect("cli", resolve+"--tool mail", 200, "0 operation(s) match")
	s.expectDecisions(id, "unknown")
}
