//go:build release

package docs_test

import (
	"strings"
	"testing"

	"github.com/leasehold/leasehold/internal/testutil/doctest"
	"github.com/leasehold/leasehold/internal/testutil/pgtest"
	"github.com/leasehold/leasehold/pkg/protocol"
	"github.com/leasehold/leasehold/pkg/store"
	"github.com/leasehold/leasehold/test/lab"
)

func TestRecipeKeepsRunsOnTheirRelease(t *testing.T) {
	t.Parallel()
	db := pgtest.NewPrivate(t, nil)
	r := newSite(t, db, db.DSN("operator"))
	blocks := doctest.Blocks(doctest.Section(t, "../../docs/operations/kustomize.md", "Keep runs on their release"), "sh")
	const rollOut, rollBack, listLive = 0, 1, 2
	follow := func(block int) string { // the guide's lh runs leasehold in a pod
		return r.run("```sh\n" + strings.ReplaceAll(blocks[block], "lh ", "leasehold ") + "\n```\n")
	}
	order := func(id protocol.TaskID) protocol.RunID {
		run := r.w.Submit(store.NewTask{TaskID: id, Input: []byte(`{"steps": [
			{"id": "pay", "tool": "key", "request": {}, "compensate": {"tool": "key", "request": {"undo": true}}},
			{"id": "wait", "signal": "go", "needs": ["pay"]}]}`)})
		r.w.UntilOp(lab.OpID(run, "pay"), protocol.OperationSucceeded)
		return run
	}
	undo := func(run protocol.RunID) {
		r.w.Cancel(run).Must(t)
		r.w.UntilRun(r.w.ActiveRun(protocol.TaskID("compensate/"+run.String())), protocol.RunSucceeded)
	}
	before := order("before")
	r.w.Start("worker", lab.Env("LEASEHOLD_WORKER_QUEUES=default.v2"))
	follow(rollOut)
	during := order("during")
	undo(before)
	follow(rollBack)
	order("after")
	if live := follow(listLive); !strings.Contains(live, during.String()) {
		t.Errorf("the new release seems idle: %s", live)
	}
	undo(during)
	if live := follow(listLive); strings.Contains(live, "run_id") {
		t.Errorf("the new release seems busy: %s", live)
	}
	const want = "default default.v2 default default default.v2"
	if got := r.w.Text(`SELECT string_agg(queue, ' ' ORDER BY created_at) FROM leasehold.agent_runs`); got != want {
		t.Errorf("the runs and their undos were on %s, want %s", got, want)
	}
}
