//go:build suite

package python_test

import (
	"strings"
	"time"

	"github.com/leasehold/leasehold/pkg/protocol"
	"github.com/leasehold/leasehold/pkg/store"
	"github.com/leasehold/leasehold/test/python/internal/program"
)

// trap submits a wave, and returns once the service withholds a response from a Python run. That run is
// certain to be hit by a kill. The others are wherever they happen to be.
func (tr *trial) trap(path string) (caught arrival, release func()) {
	seen := 0
	release = tr.service.hold(func(a arrival) bool {
		if a.path != path || program.FateOf(a.name) != program.Trap || !strings.HasPrefix(a.task, "python-") {
			return false
		}
		seen++
		return seen == wave/2+1
	})
	tr.submitWave()
	tr.operateUntil("a run is trapped", func() bool { return len(tr.service.caught()) > 0 })
	return tr.service.caught()[0], release
}

// killInStep calls restart during a local step, whose run must then be taken over.
func (tr *trial) killInStep(restart func()) {
	caught, release := tr.trap("/read")
	defer release()
	restart()
	tr.operateUntil("the kill has cost "+caught.task+" its lease", func() bool { return tr.wasTakenOverAt(caught) })
}

// wasTakenOverAt reports whether a run has lost a lease, and has repeated the step.
func (tr *trial) wasTakenOverAt(step arrival) bool {
	return tr.takeovers(step.task) > 0 && tr.service.timesRead(step) > 1
}

func (tr *trial) killWorker(cache bool) {
	tr.killInStep(func() {
		tr.worker.Kill()
		tr.startWorker(cache)
	})
}

func (tr *trial) killWorkflows() {
	tr.killInStep(func() {
		tr.workflows.Kill()
		tr.startServers(tr.workflows)
	})
}

// killTools kills the process between an effect and its response. The tool without a key is paused first, because a
// call that dies before its effect would need an operator's decision.
func (tr *trial) killTools() {
	caught, release := tr.trap("/post")
	defer release()
	_, err := tr.Operator.HoldTool(tr.Ctx, store.ToolHold{Tool: "post", For: time.Hour, Actor: tester})
	tr.must(err)
	paused := tr.Text(`SELECT clock_timestamp()::text`)
	// A claim that began before the pause may have yet to commit.
	tr.await("earlier transactions have ended", func() bool {
		return tr.Number(`SELECT count(*) FROM pg_stat_activity WHERE datname = current_database() AND xact_start < $1::text::timestamptz`, paused) == 0
	})
	tr.await("only the trapped call is in flight", func() bool {
		return tr.Text(`SELECT string_agg(operation_id, ' ') FROM leasehold.tool_operations WHERE tool_name = 'post' AND status = 'dispatching'`) == caught.key
	})
	tr.tools.Kill()
	id := protocol.OperationID(caught.key)
	tr.UntilOp(id, protocol.OperationUnknown)
	tr.startServers(tr.tools)
	tr.must(tr.Operator.ReleaseTool(tr.Ctx, "post", tester))
}
