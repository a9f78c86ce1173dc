package cli_test

import (
	"errors"
	"net/url"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/leasehold/leasehold/internal/failover/contract"
	"github.com/leasehold/leasehold/pkg/protocol"
	"github.com/leasehold/leasehold/pkg/store"
)

func TestHeldCallIsRecordedThroughEveryInterface(t *testing.T) {
	t.Parallel()
	s := serve(t)
	const command = `op resolve $OP --happened --remote-id m1 --result {"n":1} --reason seen`
	requests := map[string]string{
		"cli": command, "remote-cli": command,
		"api":     `/operations/$PATH/resolve {"revision":0,"happened":true,"remote_id":"m1","result":{"n":1},"reason":"seen"}`,
		"console": `/decide operation=$PATH&revision=0&act=happened&remote_id=m1&result={"n":1}&reason=seen`,
	}
	ids := map[string]protocol.OperationID{}
	for via := range requests {
		ids[via] = s.Plan("ship", approvalTool, `{}`)[0]
	}
	closed := s.Operator.SetGate(t.Context(), "closed", store.Actor{Name: "otto", Reason: "restore"})
	_, output := s.through("cli", "failover acknowledge --fenced --no-dispatch --reason restored")
	gate, err := s.Operator.Contract(t.Context())
	if errors.Join(closed, err) != nil || gate.State != "no_dispatch" || !strings.Contains(output, "ship: 4 held") {
		t.Fatalf("gate %q, %v, %v\n%s", gate.State, closed, err, output)
	}
	_, page := s.through("console", "/operations/"+string(ids["console"]))
	if !strings.Contains(page, `name="act" value="happened"`) || !strings.Contains(page, "approval, failover") {
		t.Errorf("the page lacks the action or a hold:\n%s", page)
	}
	for via, request := range requests {
		id := ids[via]
		status, output := s.through(via, strings.NewReplacer("$OP", string(id), "$PATH", url.PathEscape(string(id))).Replace(request))
		if got := s.Column(id, "status") + s.Column(id, "result"); status != 200 || got != `succeeded{"n": 1}` {
			t.Errorf("%s: status %d, operation %s\n%s", via, status, got, output)
		}
	}
}

var questionID = regexp.MustCompile(`Question (\w+)\.`)

func TestAnswerCoversOnlyTheCallsThatWereShown(t *testing.T) {
	t.Parallel()
	s := serve(t)
	var mails []protocol.OperationID
	for range 3 {
		mails = append(mails, s.Plan("mail", unsafeTool, `{"to":"ann"}`)[0])
	}
	s.expect("cli", "failover close --reason restore", 200)
	s.expect("cli", "failover recover --reason restored", 422, "--fenced")
	// The third call joins the question only after that was shown.
	s.rewrite(`UPDATE leasehold.tool_operations SET capabilities = '{"max_request_ms":3600000}' WHERE operation_id = '` + string(mails[2]) + `'`)
	shown := s.expect("cli", "failover recover --fenced --stopped-for 1h --wait 0 --reason restored", 200, "2 call(s) to mail", `"ann"`, "fallback", "!next:")
	s.rewrite(`UPDATE leasehold.tool_operations SET capabilities = '{}'`)
	ids := questionID.FindAllStringSubmatch(shown, -1)
	answer, confirmation := "failover answer --wait 0 --reason seen "+ids[0][1], ids[1][1]
	s.expect("api", "/inbox/approvals", 200, "!mail")
	s.expect("console", "/inbox", 200, "3 call(s) to mail", "/recovery/"+confirmation, "approval 0")
	s.expect("console", "/recovery/"+ids[0][1], 200, string(mails[1]), "!"+string(mails[2]), "! checked")

	s.expect("cli", answer+" send", 422, "happened, refused, not-made-send")
	s.expect("cli", answer+" happened --only typo", 422, "typo")
	s.expect("cli", answer+` happened --results {"typo":1}`, 422, "typo")
	s.expect("console", "/recovery/"+ids[0][1]+" answer=happened&reason=seen", 422, "Select the rows")
	shown = s.expect("cli", answer+` happened --results {"`+string(mails[0])+`":7}`, 200, "1 call(s) to mail")
	s.expect("cli", answer+" happened", 409, "failover questions")
	s.expect("console", "/recovery/"+questionID.FindStringSubmatch(shown)[1]+" answer=refused&reason=seen&only="+string(mails[2]), 200, "1 decided")
	for i, want := range []string{"succeeded7", "succeedednull", "failed_finalnull"} {
		if got := s.Column(mails[i], "status") + s.Column(mails[i], "result"); got != want {
			t.Errorf("call %d is %s, want %s", i, got, want)
		}
	}

	s.expect("console", "/recovery/"+confirmation+" answer=repeated&reason=done", 403)
	s.expect("cli", "failover status", 409, "next: leasehold failover questions")
	s.expect("cli", "failover answer --wait 0 --reason done "+confirmation+" repeated", 200)
	s.expect("cli", "failover status", 200)
}

func TestPlannedMoveWithoutAWitnessHoldsNothing(t *testing.T) {
	t.Parallel()
	s := serve(t)
	mail := s.Plan("mail", unsafeTool, `{}`)[0]
	s.expect("cli", "failover close --reason move", 200, "last heartbeat: 1\n")
	s.rewrite(`UPDATE leasehold.database_gate SET system_identifier = 'old'`)
	s.expect("cli", "failover status", 409, "--closed-at", "!next: leasehold failover")
	const acknowledge = "failover acknowledge --fenced --reason move --closed-at "
	s.expect("cli", acknowledge+"2", 409, "--closed-at: this database is older")
	s.expect("cli", acknowledge+"1", 200, "no further step")
	if hold := s.Column(mail, "hold"); hold != "null" {
		t.Errorf("the call has the hold %s", hold)
	}
}

func TestAssumedLossNeedsAClosedGate(t *testing.T) {
	t.Parallel()
	s := serve(t)
	s.expect("cli", "failover recover --fenced --assume-loss --wait 0 --reason restored", 409, "the gate is open", "failover close")
}

func TestClosingAChangedServerSaysThatALossIsNotRuledOut(t *testing.T) {
	t.Parallel()
	s := serve(t)
	s.rewrite(`UPDATE leasehold.database_gate SET timeline = '00000007'`)
	s.expect("cli", "failover close --reason restore", 409, "does not rule out a loss", "next: leasehold failover recover")
}

// serveWithWitness is serve with a witness that has the given heartbeat.
func serveWithWitness(t *testing.T, b store.Beat) (*served, *contract.File) {
	t.Helper()
	path := filepath.Join(t.TempDir(), "witness")
	witness := contract.NewFile(path)
	if _, err := witness.Advance(b); err != nil {
		t.Fatal(err)
	}
	return serve(t, "contract: {witness_file: '"+path+"'}"), witness
}

func TestRecoveryNamesAndCountsDroppedTicks(t *testing.T) {
	t.Parallel()
	for _, command := range []string{recoverNow, "failover acknowledge --fenced --reason restored"} {
		year := func(ago int) time.Time { return time.Date(time.Now().UTC().Year()-ago, 1, 1, 0, 0, 0, 0, time.UTC) }
		s, _ := serveWithWitness(t, store.Beat{Incarnation: 1, Number: 9, At: year(2).Add(time.Hour)})
		for _, name := range []string{"yearly", "paused"} {
			s.expect("cli", "schedule create "+name+" --cron @yearly -f "+s.file("task.yaml", "workflow: report\ninput: {}\n"), 200)
		}
		// Its offset is 17 hours, so one more of its ticks was due after the last heartbeat.
		s.expect("cli", "schedule create b --cron @yearly --jitter 24h -f "+s.file("task.yaml", "workflow: report\n"), 200)
		s.expect("cli", "schedule pause paused --reason unused", 200)
		backup := "'" + year(5).Format(time.RFC3339) + "'"
		s.rewrite(`UPDATE leasehold.schedules SET handled_until = ` + backup + `; UPDATE leasehold.contract_beat SET beat = 1, at = ` + backup +
			`; UPDATE leasehold.database_gate SET timeline = '00000007'`)

		named := []string{
			"yearly has dropped 3 tick(s) from " + year(4).Format(time.DateOnly), "may have run",
			"yearly has dropped 2 tick(s) from " + year(1).Format(time.DateOnly), "count as skipped", "!paused has dropped",
			"b has dropped 2 tick(s) from " + year(4).Format(time.DateOnly),
		}
		s.expect("cli", command, 200, named...)
		s.expect("cli", recoverNow, 200, named...)
		s.expect("console", "/inbox", 200, named...)
		s.expect("cli", "failover questions -o json", 200, `"may_have_run": false`)
		s.expect("cli", "schedule show yearly", 200, "0 fired, 2 skipped")
		s.expect("api", "/schedules/yearly", 200, `"skipped":2`)
		s.expect("console", "/audit", 200, "yearly", year(4).Format(time.DateOnly))
	}
}

func TestOnlyARestartIsAcceptedAsTheOriginalServer(t *testing.T) {
	t.Parallel()
	const open = "failover open --reason restarted --original-server"
	const restart = `UPDATE leasehold.database_gate SET witnessed = true, postmaster_start = 'epoch'`

	s, _ := serveWithWitness(t, store.Beat{})
	s.rewrite(restart + `, state = 'no_dispatch'`)
	s.expect("cli", "failover status", 409, contract.CopiesPage, "--original-server", "!next:")
	s.expect("cli", open, 200, "still no_dispatch")
	s.rewrite(restart + `, timeline = '00000007'`)
	s.expect("cli", "failover status", 409, contract.CopiesPage, "!--original-server", "!next:")
	s.expect("cli", open, 409, "promoted or restored")

	s, _ = serveWithWitness(t, store.Beat{Incarnation: 1, Number: 9})
	s.rewrite(restart)
	s.expect("cli", open, 409, "acknowledge it")
}

func TestOriginalServerNeedsOnlyADSN(t *testing.T) {
	t.Parallel()
	const open = "failover open --reason restarted --original-server"
	const restart = `UPDATE leasehold.database_gate SET witnessed = true, postmaster_start = 'epoch'`
	s := serve(t)
	s.rewrite(restart)
	s.expect("cli", "failover status", 409, contract.CopiesPage, "--original-server", "!next:")
	s.expect("cli", "failover open --reason restarted", 409, "--original-server")
	s.expect("cli", open, 200, "the gate is open")

	s.rewrite(restart + `, missing_beat = 9`)
	s.expect("cli", "failover status", 409, "certain", "next: leasehold failover recover", "!--original-server")
	s.expect("cli", open, 409, "lacks heartbeat 9")
}
