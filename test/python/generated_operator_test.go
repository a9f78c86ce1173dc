//go:build suite

package python_test

import (
	"encoding/json"
	"fmt"
	"strings"
	"time"

	"github.com/leasehold/leasehold/pkg/protocol"
	"github.com/leasehold/leasehold/pkg/store"
	"github.com/leasehold/leasehold/test/lab"
	"github.com/leasehold/leasehold/test/python/internal/program"
)

// operateUntil approves, denies, answers and retries as the programs expect. Nothing else may need an operator.
func (tr *trial) operateUntil(what string, met func() bool) {
	tr.t.Helper()
	tr.Within(2*lab.Limit, 250*time.Millisecond, what, func() bool {
		tr.expectNoReview()
		if trouble := tr.Text(troubleSQL); trouble != "null" {
			tr.t.Fatalf("runs were blocked, or had an error that is not in their program:\n%s", trouble)
		}
		tr.decideApprovals()
		tr.answerQuestions()
		tr.retryTasks()
		return met()
	})
}

// The journal also has the trouble from which a run has recovered.
const troubleSQL = `SELECT string_agg(format('%s: %s', r.input ->> 'task', j.payload), E'\n')
	FROM leasehold.run_journal j JOIN leasehold.agent_runs r USING (run_id)
	WHERE j.kind = 'retry' OR j.kind = 'park' AND j.payload ? 'blocked'`

func (tr *trial) decideApprovals() {
	var held []struct{ ID, Digest, Name string }
	tr.must(json.Unmarshal([]byte(tr.Text(`SELECT json_agg(o)::text FROM (
		SELECT operation_id AS id, request_digest AS digest, request_body ->> 'name' AS name
		FROM leasehold.tool_operations WHERE hold = 'approval' AND status = 'prepared') o`)), &held))
	for _, call := range held {
		decision := store.Approval{OperationID: protocol.OperationID(call.ID), Digest: call.Digest, ValidFor: time.Hour, Actor: tester}
		if fate := program.FateOf(call.Name); fate == program.Denied {
			tr.must(tr.Operator.DenyOperation(tr.Ctx, decision))
		} else if fate != program.Ignored {
			tr.must(tr.Operator.ApproveOperation(tr.Ctx, decision))
		}
	}
}

func (tr *trial) answerQuestions() {
	questions, err := tr.Operator.ListQuestions(tr.Ctx, store.Page{Limit: 500})
	tr.must(err)
	for _, q := range questions {
		if program.FateOf(q.Signal) != program.Ignored {
			answer := store.Signal{TaskID: q.TaskID, Name: q.Signal, Key: "once", Data: fmt.Appendf(nil, `"answer to %s"`, q.Signal)}
			_, err := tr.Operator.SendSignal(tr.Ctx, answer, tester)
			tr.must(err)
		}
	}
}

// retryTasks names no steps, so a retry is refused unless the run's error leads to the failed ones.
func (tr *trial) retryTasks() {
	ended := tr.Text(`SELECT string_agg(r.task_id, ' ') FROM leasehold.agent_runs r WHERE r.finished_at IS NOT NULL`)
	for task := range strings.FieldsSeq(ended) {
		if tr.retries[task] {
			delete(tr.retries, task)
			tr.service.repair(task)
			tr.cli("task", "retry", task, "--actor", tester.Name, "--reason", tester.Reason)
		}
	}
}
