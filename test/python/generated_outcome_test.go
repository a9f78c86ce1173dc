//go:build suite

package python_test

import (
	"encoding/json"
	"fmt"
	"slices"
	"strings"

	"github.com/leasehold/leasehold/test/python/internal/program"
)

// outcome is what both interpreters must agree on.
type outcome struct {
	// runs has the status of each run of the task.
	runs, result, published string
	// effects is sorted, and undos is in the service's order.
	effects, undos string
}

func (tr *trial) outcomeOf(task string) outcome {
	log := tr.service.effects(task)
	sorted := slices.Compact(slices.Sorted(slices.Values(log)))
	if len(sorted) < len(log) {
		tr.t.Errorf("%s has repeated an effect: %q", task, log)
	}
	return outcome{
		runs:   tr.Text(`SELECT string_agg(status, ' ' ORDER BY created_at) FROM leasehold.agent_runs WHERE task_id = $1`, task),
		result: tr.Text(`SELECT result::text FROM leasehold.agent_runs WHERE task_id = $1 ORDER BY created_at DESC LIMIT 1`, task),
		published: tr.Text(`SELECT string_agg(DISTINCT format('%s=%s', j.payload ->> 'publish', j.payload -> 'do'), ' ')
			FROM leasehold.run_journal j JOIN leasehold.agent_runs r USING (run_id)
			WHERE r.input ->> 'task' = $1 AND j.payload ? 'publish'`, task),
		effects: strings.Join(sorted, ", "),
		undos:   strings.Join(slices.DeleteFunc(log, func(name string) bool { return !strings.HasPrefix(name, "undo ") }), ", "),
	}
}

// compare also checks the ending, so that two runs that go wrong alike do not pass.
func (tr *trial) compare(seed uint64) {
	ending := program.EndingOf(seed)
	runs := map[program.Ending]string{
		program.Returns: "succeeded", program.Continues: "succeeded succeeded", program.Fails: "failed", program.NeedsRetry: "failed succeeded",
	}[ending]
	want := tr.outcomeOf(fmt.Sprint("go-", seed))
	got := tr.outcomeOf(fmt.Sprint("python-", seed))
	if got == want && got.runs == runs && (ending != program.Fails || got.undos != "") {
		return
	}
	text, err := json.Marshal(program.Generate(seed))
	tr.must(err)
	failures := tr.Text(`SELECT string_agg(format('%s %s', task_id, failure), E'\n') FROM leasehold.agent_runs
		WHERE task_id LIKE $1 AND failure IS NOT NULL`, fmt.Sprint("%-", seed))
	tr.t.Errorf("SEED=%d must have the runs %q, and one outcome\nGo:       %+v\nPython:   %+v\nprogram:  %s\nfailures: %s", seed, runs, want, got, text, failures)
}
