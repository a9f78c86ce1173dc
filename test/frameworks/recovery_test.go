//go:build suite && frameworks

package frameworks_test

import (
	"encoding/json"
	"fmt"
	"net/http"
	"path/filepath"
	"slices"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/leasehold/leasehold/internal/control"
	"github.com/leasehold/leasehold/internal/testutil/modeltest"
	"github.com/leasehold/leasehold/pkg/protocol"
	"github.com/leasehold/leasehold/test/frameworks/internal/billing"
	"github.com/leasehold/leasehold/test/frameworks/internal/billingtest"
	"github.com/leasehold/leasehold/test/lab/labtest"
)

func TestFrameworkGoesOnAfterARejectionAndARetry(t *testing.T) {
	eachFramework(t, func(s *site) {
		var repaired atomic.Bool
		script := func(r request) modeltest.Reply {
			if r.Number == 2 && !repaired.Load() {
				return modeltest.Reply{Status: http.StatusBadRequest, Body: `{"error":{"type":"invalid_request_error","message":"no such parameter"}}`}
			}
			return r.reply(r.pays("rent", "water", "rent"), r.pays("power"))
		}
		kept, undone := s.submit("kept", "", script), s.submit("undone", billing.Undone, script)
		s.mayFail = true
		s.startAll()
		s.awaitEnd()
		repaired.Store(true)
		for _, task := range slices.Concat(kept, undone) {
			if run := s.Run(s.ActiveRun(protocol.TaskID(task))); !strings.Contains(run.Failure, "no such parameter") {
				s.t.Fatalf("%s has not failed with the provider's error: %+v", task, run)
			}
			// A task whose effects were undone can only start again.
			s.cli("task", "retry", task, fmt.Sprint("--fresh=", slices.Contains(undone, task)), "--reason=repaired")
		}
		s.expect(kept, billingtest.Answer, "rent", "water", "rent", "power")
		s.expect(undone, billingtest.Answer,
			"rent", "water", "rent", "refund rent", "refund water", "refund rent", "rent", "water", "rent", "power")
	})
}

// The backup is taken during the second reply. The calls of two replies are lost, and the last call follows the recovery.
func TestFrameworkPaysOnceAfterARestore(t *testing.T) {
	eachFramework(t, func(s *site) {
		backedUp, restored := make(chan struct{}), make(chan struct{})
		var isRestored atomic.Bool
		tasks := s.submit("restored", billing.Undone, func(r request) modeltest.Reply {
			second := r.pays("power", "gas", "power")
			if isRestored.Load() {
				second = r.pays("gas", "power", "power") // a model seldom repeats its reply exactly
			}
			reply := r.reply(r.pays("rent"), second, r.pays("rent"), r.pays("phone"))
			reply.Pause = map[int]chan struct{}{2: backedUp, 4: restored}[r.Number]
			return reply
		})
		s.startAll()
		s.model.awaitTurn(tasks, 2)
		dump := filepath.Join(s.t.TempDir(), "dump")
		labtest.RunClient(s.t, s.DB, "pg_dump", "--schema=leasehold", "--format=custom", "--file", dump)
		close(backedUp)
		s.model.awaitTurn(tasks, 4)
		for _, p := range append(s.senders, s.worker) {
			p.Kill()
		}

		labtest.RunClient(s.t, s.DB, "pg_restore", "--clean", "--if-exists", "--single-transaction", dump)
		isRestored.Store(true)
		close(restored)
		s.startAll()
		s.cli("failover", "recover", "--fenced", "--stopped-for=1h", "--reason=restored")
		s.answerQuestions()
		s.expect(tasks, billingtest.Answer, "rent", "power", "gas", "power", "rent", "phone")
	})
}

// answerQuestions answers as an operator does who looks at the service's log, until the recovery has ended.
func (s *site) answerQuestions() {
	s.t.Helper()
	s.await("the recovery ends", func() bool {
		var state control.RecoveryState
		s.must(json.Unmarshal([]byte(s.cli("failover", "questions", "-o", "json")), &state))
		if state.Pending > 0 || len(state.Questions) == 0 || len(state.Questions[0].Answers) == 0 {
			return state.Finished
		}
		q := state.Questions[0]
		answer := "repeated"
		if !q.IsConfirmation() {
			answer = s.answerFor(q)
		}
		s.t.Logf("%s: %s", q.Title(), answer)
		s.cli("failover", "answer", q.ID, answer, "--reason=seen")
		return false
	})
}

// answerFor compares requests, and not ids. A held call has arrived if the service has more equal calls than the ledger has made.
func (s *site) answerFor(q control.RecoveryQuestion) string {
	s.t.Helper()
	var answers []string
	for _, call := range q.Subjects {
		name := s.Text(`SELECT request_body::jsonb->>'name' FROM leasehold.tool_operations WHERE operation_id = $1`, call.ID)
		recorded := s.Number(`SELECT count(*) FROM leasehold.tool_operations
			WHERE status = 'succeeded' AND request_body::jsonb @> jsonb_build_object('task', $1::text, 'name', $2::text)`, string(call.Task), name)
		arrived := slices.DeleteFunc(s.effects(string(call.Task)), func(effect string) bool { return effect != name })
		if int64(len(arrived)) > recorded {
			answers = append(answers, "happened")
		} else {
			answers = append(answers, "stopped")
		}
	}
	if answers = slices.Compact(answers); len(answers) != 1 {
		s.t.Fatalf("%+v needs the answers %q", q, answers)
	}
	return answers[0]
}
