package cli_test

import (
	"cmp"
	"encoding/json"
	"fmt"
	"net/http"
	"net/http/httptest"
	"net/url"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/leasehold/leasehold/internal/cli"
	"github.com/leasehold/leasehold/internal/control"
	"github.com/leasehold/leasehold/pkg/protocol"
	"github.com/leasehold/leasehold/pkg/store"
	"github.com/leasehold/leasehold/pkg/tools"
)

const recoverNow = "failover recover --fenced --stopped-for 1h --wait 0 --reason restored"

// recoverCalls plans n calls to mail, each in its own task, and starts a recovery.
func (s *served) recoverCalls(n int) (calls []protocol.OperationID) {
	s.t.Helper()
	for range n {
		calls = append(calls, s.Plan("mail", unsafeTool, `{"to":"ann@example.com"}`)[0])
	}
	s.expect("cli", "failover close --reason restore", 200)
	s.expect("cli", recoverNow, 200)
	return calls
}

// firstQuestion returns the id of the first question, and requires texts in the list of all.
func (s *served) firstQuestion(texts ...string) string {
	s.t.Helper()
	return questionID.FindStringSubmatch(s.expect("cli", "failover questions", 200, texts...))[1]
}

// ofRun is a condition for the rows of a call's run.
func ofRun(call protocol.OperationID) string {
	return fmt.Sprintf(`run_id = '%s'`, strings.Split(string(call), "/")[1])
}

func TestOneResultServesCallsThatOnlyTheirWorkflowsRead(t *testing.T) {
	t.Parallel()
	s := serve(t)
	calls := s.recoverCalls(5)
	s.rewrite(`UPDATE leasehold.run_journal SET step_id = 'step-0', payload = '{"shape": "T", "shapes": {"T": ["id"]}}' WHERE kind = 'plan';
	  UPDATE leasehold.agent_runs SET workflow = 'plan',
	    input = '{"steps": [{"id": "step-0", "compensate": {"request": {"mail": {"$ref": "result#/id"}}}}]}' WHERE ` + ofRun(calls[4]))
	named := []string{"result: the workflow reads /id", "needs its own result: its undo reads /id", "Each workflow then gets that result"}
	question := s.firstQuestion(named...)
	s.expect("console", "/recovery/"+question, 200, append(named, `name="result"`)...)
	s.expect("cli", "failover questions -o json", 200, `"reads": "the workflow reads /id"`, `"needs_own_result": true`)

	const answer = "failover answer --wait 0 --reason seen "
	s.expect("cli", answer+question+` refused --result {}`, 422, "only to happened")
	s.expect("console", "/recovery/"+question+` answer=happened&reason=seen&result={&only=task-1`, 422, "must be JSON")
	s.expect("console", "/recovery/"+question+` answer=happened&reason=seen&result={"id":1}&only=task-1&only=task-2`, 200, "2 decided")
	s.expect("cli", answer+s.firstQuestion()+` happened --result {"id":2} --results {"`+string(calls[3])+`":{"id":3}}`, 409, "needs its own result")
	s.expect("cli", answer+s.firstQuestion("!Each workflow")+` happened --result {"id":4}`, 200)
	for i, id := range []int{1, 1, 2, 3, 4} {
		if got, want := s.Column(calls[i], "result"), fmt.Sprintf(`{"id": %d}`, id); got != want {
			t.Errorf("call %d has the result %s, want %s", i, got, want)
		}
	}
}

func TestQuestionShowsWhatALookupHasFoundMasked(t *testing.T) {
	t.Parallel()
	s := serve(t)
	s.recoverCalls(1)
	s.rewrite(`UPDATE leasehold.tool_operations SET capabilities = capabilities || '{"hidden": {"request": ["/to"], "result": ["/token"]}}';
	  INSERT INTO leasehold.lost_effects (operation_id, tool_name, remote_id, run_id, lineage, result, incarnation, actor, reason)
	  SELECT operation_id, tool_name, 'm-1', run_id, leasehold.lineage_of(run_id),
	    '{"subject": "Invoice", "token": "hunter2", "echo": "ann@example.com"}', 2, 'otto', 'found' FROM leasehold.tool_operations`)
	shown := []string{"Invoice", "!hunter2", "!ann@example.com"}
	question := s.firstQuestion(shown...)
	s.expect("cli", "failover questions -o json", 200, shown...)
	s.expect("cli", "failover questions -o json "+question, 200, shown...)
	s.expect("console", "/recovery/"+question, 200, shown...)
}

func TestQuestionSaysThatTimingMayHaveChangedThePath(t *testing.T) {
	t.Parallel()
	s := serve(t)
	calls := s.recoverCalls(2)
	race := func(call protocol.OperationID) {
		s.rewrite(`UPDATE leasehold.run_journal SET payload = '{"select": 1}', created_at = now() WHERE ` + ofRun(call))
	}
	before := s.firstQuestion("2 call(s)", "!timing")
	race(calls[0])
	warned := []string{"1 call(s) to mail in test: no lookup, and timing may", "effects of the other path", "answer refused"}
	s.expect("console", "/recovery/"+s.firstQuestion(append(warned, "no lookup\n")...), 200, warned...)
	s.expect("cli", "failover questions -o json", 200, `"timing_uncertain": true`, `"finding": "no lookup"`)
	race(calls[1])
	s.expect("cli", "failover answer --wait 0 --reason seen "+before+" stopped", 409, "has changed")
}

func TestQuestionAboutAResumableToolMentionsPartialWork(t *testing.T) {
	t.Parallel()
	s := serve(t)
	s.recoverCalls(1)
	for _, heartbeat := range []int64{0, 60_000} {
		mail := control.Tool{Name: "mail", Capabilities: tools.Capabilities{HeartbeatMS: heartbeat}}
		state, err := control.New(s.Operator, control.Options{Tools: []control.Tool{mail}}).ReadRecovery(t.Context(), 0)
		if err != nil || strings.Contains(state.Questions[0].Advice, "partial work") != (heartbeat > 0) {
			t.Errorf("with a heartbeat of %d ms: %+v, %v", heartbeat, state.Questions, err)
		}
	}
}

func TestAnswerForSomeCallsLeadsToTheRest(t *testing.T) {
	t.Parallel()
	s := serve(t)
	s.recoverCalls(4)
	question := s.firstQuestion("Answers: happened, refused, not-made-send", "undos wait for a child's", "may keep sending", "--accepted-at", "!stopped")
	s.expect("console", "/inbox", 200, "question 2")
	s.expect("console", "/recovery/"+question, 200, ">not-made-send <", ">happened <")
	s.expect("cli", "failover questions -o json", 200, `"stopped"`, `!"not-made-send"`)
	for i, answer := range []string{"not-made-send", "stopped"} {
		output := s.expect("cli", fmt.Sprintf("failover answer --wait 0 --reason seen %s %s --only task-%d", question, answer, i+1), 200, "are now question")
		question = regexp.MustCompile(`are now question (\w+)`).FindStringSubmatch(output)[1]
	}
	page := s.expect("console", "/recovery/"+question+" answer=stopped&reason=seen&only=task-3", 200, "Answer for the other 1")
	question = regexp.MustCompile(`/recovery/(\w+)`).FindStringSubmatch(page)[1]
	s.expect("cli", "failover answer --wait 0 --reason seen "+question+" not-made-send", 200, "!the other")
	if got := s.Text(`SELECT count(*)::text FROM leasehold.operation_holds WHERE answer ->> 'answer' = 'stopped'`); got != "4" {
		t.Errorf("%s calls have the answer", got)
	}
}

func TestRecoverAsksAboutACallWhoseLookupFails(t *testing.T) {
	t.Parallel()
	down := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { w.WriteHeader(http.StatusServiceUnavailable) }))
	t.Cleanup(down.Close)
	s := serve(t, `tools: [{name: post, kind: http, config: {url: '`+down.URL+`', query: {url: '`+down.URL+`/${operation_id}'},
  capabilities: {class: operation_query, settle: 1ms}}}]`)
	s.Plan("post", queryTool, `{}`)
	s.expect("cli", "failover close --reason restore", 200)
	s.expect("cli", "failover acknowledge --fenced --no-dispatch --reason restore", 200)
	s.Exec(`UPDATE leasehold.operation_holds SET finding = 'lookup failed' WHERE reason = 'failover'`) // as a reconciler does
	code, out, said := s.run(append(strings.Fields(recoverNow), "--config", s.config)...)
	if code != cli.ExitError || !strings.Contains(out, "post in test: lookup failed") || !strings.Contains(said, "503") {
		t.Errorf("exit code %d\n%s\n%s", code, out, said)
	}
	if listed := s.expect("cli", "failover questions", 200); !strings.HasPrefix(listed, out) {
		t.Errorf("the questions differ:\n%s", listed)
	}
}

func TestStatusSaysWhetherWorkRuns(t *testing.T) {
	t.Parallel()
	s := serve(t)
	s.expect("cli", "failover status -o json", 200, `"work_runs": true`)
	s.expect("api", "/gate", 200, `"work_runs":true`)
	s.rewrite(`UPDATE leasehold.database_gate SET timeline = '00000007'`)
	s.expect("cli", "failover status -o json", 409, `"gate": "open"`, `"work_runs": false`)
	s.expect("api", "/gate", 200, `"work_runs":false`)
}

func TestCommandsRefuseANewDatabaseUnderAnOldWitness(t *testing.T) {
	t.Parallel()
	s, witness := serveWithWitness(t, store.Beat{Incarnation: 1, Number: 9})
	for _, command := range []string{"failover status -o json", recoverNow, "failover close --reason test", "failover open --reason test"} {
		s.expect("cli", command, 409, "restore its backup", "delete the witness", `!"work_runs": true`)
	}
	if b, err := witness.Read(); err != nil || b.Number != 9 || s.Text(`SELECT beat::text FROM leasehold.contract_beat`) != "0" {
		t.Errorf("a heartbeat was committed, or the witness has changed: %+v, %v", b, err)
	}
	s.rewrite(`UPDATE leasehold.contract_beat SET beat = 1`)
	for _, command := range []string{"failover status", "failover open --reason test", "failover close --reason test"} {
		s.expect("cli", command, 409, "the witness has heartbeats that this database lacks")
	}
}

func TestAcceptedInputsAreLoggedWithoutTheirData(t *testing.T) {
	t.Parallel()
	s := serve(t)
	approved, denied, amended := s.Plan("pay", approvalTool, `{}`)[0], s.Plan("pay", approvalTool, `{}`)[0], s.Plan("pay", approvalTool, `{}`)[0]
	settled, digest := s.Doubt("mail", unsafeTool, `{}`), s.Column(approved, "request_digest")
	decide := func(id protocol.OperationID, action, members string) string {
		return fmt.Sprintf(`/operations/%s/%s {"reason":"hunter2",%s}`, url.PathEscape(string(id)), action, members)
	}
	s.expect("remote-cli", `run signal task-1 paid --key k-1 --data "hunter2" --reason hunter2`, 200)
	s.expect("remote-cli", `run signal absent paid`, 404)
	s.expect("api", decide(approved, "approve", `"valid_for":"1h","request_digest":"`+digest+`"`), 200)
	s.expect("api", decide(denied, "deny", `"request_digest":"`+digest+`"`), 200)
	s.expect("api", decide(amended, "amend", `"request_digest":"`+digest+`","request":{"a":"hunter2"}`), 200)
	s.expect("api", decide(settled, "settle", `"revision":`+s.Column(settled, "revision")+`,"external":"hunter2"`), 200)
	cancelled := strings.Split(string(denied), "/")[1]
	s.expect("console", "/runs/"+cancelled+"/cancel reason=hunter2&confirm="+cancelled[len(cancelled)-4:], 200)
	s.expect("remote-cli", "task retry task-2 --reason hunter2", 200)
	s.expect("remote-cli", "queue pause default --reason hunter2", 200)
	s.Until("the last line", func() bool { return strings.Contains(s.log(), `"pause"`) })

	var got []string
	for text := range strings.Lines(s.log()) {
		var line struct {
			Time                               time.Time
			Msg, Kind, Actor, Name, Key, Queue string
			Task                               string `json:"task_id"`
			Run                                string `json:"run_id"`
			Operation                          string `json:"operation_id"`
		}
		if json.Unmarshal([]byte(text), &line) == nil && line.Msg == "input accepted" && line.Actor == "otto" && !line.Time.IsZero() {
			got = append(got, strings.Join(strings.Fields(fmt.Sprintln(line.Kind, cmp.Or(line.Task, line.Run), line.Operation, line.Queue, line.Name, line.Key)), " "))
		}
	}
	want := fmt.Sprintf("signal task-1 paid k-1, approval %s, denial %s, amendment %s, settlement %s, cancellation %s, retry task-2, pause default",
		approved, denied, amended, settled, cancelled)
	if strings.Join(got, ", ") != want || strings.Contains(s.log(), "hunter2") {
		t.Errorf("want %s\n%s", want, s.log())
	}
}
