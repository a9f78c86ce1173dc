//go:build suite

package operator_test

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/leasehold/leasehold/internal/control"
	"github.com/leasehold/leasehold/pkg/protocol"
	"github.com/leasehold/leasehold/pkg/store"
	"github.com/leasehold/leasehold/test/property/operator/internal/script"
)

func TestIdleTasksMakeOneQuestionAndAWrongConfirmationRepeatsNoCallWithALookup(t *testing.T) {
	t.Parallel()
	const idle, signalled = 10_000, 100
	steps := []script.Step{{ID: "s1", Kind: script.Wait}, {ID: "s2", Tool: "parcel"}, {ID: "s3", Tool: "vault"}}
	tr := newTrial(t, scenario{Advised: true, fixed: true})
	tasks := make([]store.NewTask, idle)
	for i := range tasks {
		tasks[i] = store.NewTask{TaskID: protocol.TaskID(fmt.Sprint("task", i)), Workflow: "plan", Input: []byte(planOf(steps, false))}
	}
	for batch := range slices.Chunk(tasks, 500) {
		tr.SubmitAll(batch...)
	}
	signal := func() {
		for _, task := range tasks[:signalled] {
			tr.must("run signal", string(task.TaskID), script.Signal)
		}
		tr.Until("the signalled tasks succeed", func() bool {
			return tr.Number(`SELECT count(*) FROM leasehold.agent_runs WHERE status = 'succeeded'`) == signalled
		})
	}
	tr.UntilCount("waiting tasks", idle, func() int { return int(tr.Number(`SELECT count(*) FROM leasehold.run_waits`)) })
	tr.takeBackup()
	signal()
	tr.loseHistory(false)

	began := time.Now()
	printed := programs.Run(t, tr.dir, nil, "node", "failover", "recover", "--fenced", "--stopped-for=1h", "--reason=test", "--config", tr.config)
	text := printed.Errors + printed.Must(t)
	t.Logf("recover took %s:\n%s", time.Since(began), text)
	state := tr.questions()
	if len(state.Questions) != 1 || strings.Count(text, "\n") >= 30 {
		t.Fatalf("%d questions", len(state.Questions))
	}
	began = time.Now()
	state = fromJSON[control.RecoveryState](tr.must("failover answer", state.Questions[0].ID, "repeated"))
	t.Logf("the confirmation took %s", time.Since(began))
	// The site has a tool with once_within and no list. Its question does not depend on any task.
	if len(state.Questions) != 1 || state.Questions[0].Tool != "gift" || !tr.answerQuestions(state) || !tr.questions().Finished {
		t.Fatalf("after the confirmation: %+v", state)
	}
	tr.startRoles()
	signal()
	tr.Until("the tasks leave the recovery", func() bool { return tr.questions().Finished })
	if effects := tr.countEffects(); effects != 2*signalled {
		t.Errorf("%d effects, want %d", effects, 2*signalled)
	}
}
