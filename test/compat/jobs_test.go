//go:build compat

package compat_test

import (
	"net/http"
	"sync/atomic"
	"testing"

	"github.com/leasehold/leasehold/pkg/protocol"
	"github.com/leasehold/leasehold/test/lab"
)

func TestRemoteJobsFinishAfterTheUpgrade(t *testing.T) {
	t.Parallel()
	forEachReleaseSinceProtocol(t, 8, testRemoteJobsFinish)
}

func testRemoteJobsFinish(t *testing.T, release *tree) {
	s := newShopSite(t, release, shop8, "")
	s.insertConfig(t, "dispatcher: {", "claim_ttl: 10s, drain_timeout: 10s, ") // an absence proves nothing before the claim's end
	s.answerLookups(func(protocol.OperationID) int { return http.StatusAccepted })
	processes := s.startShopRoles(s.old)
	calls := map[protocol.TaskID]protocol.OperationID{}
	for _, task := range []protocol.TaskID{"running", "unlisted", "cancelled"} {
		calls[task] = lab.OpID(s.old.create(task, "rendering", string(task)), "call")
	}
	for _, id := range calls {
		s.old.poll("the release polls the job", func() bool { return s.tool.Queries(id) > 0 })
	}
	cancelled := s.old.ActiveRun("cancelled")
	s.old.cli("run", "cancel", cancelled.String(), "--reason", "test")
	s.old.UntilRun(cancelled, protocol.RunCancelled)
	stop(t, processes...)
	effects := map[string]int{"running/call": 1, "unlisted/call": 1, "cancelled/call": 1}
	s.checkEffects(t, effects)

	s.new.migrate()
	s.startShopRoles(s.new)
	// One job is then absent from a poll. Only the release's record of its acceptance prevents a resend.
	s.new.poll("no request can be in flight", func() bool {
		return s.new.Number(`SELECT count(*) FROM leasehold.tool_operations o WHERE leasehold.absence_proven_at(o) > now() - interval '1 s'`) == 0
	})
	var wasAbsent atomic.Bool
	s.answerLookups(func(id protocol.OperationID) int {
		if id == calls["unlisted"] && !wasAbsent.Swap(true) {
			return http.StatusNotFound
		}
		return http.StatusOK
	})
	s.new.checkOutcome("running", `succeeded "running/call-job"`)
	s.new.checkOutcome("unlisted", `succeeded "unlisted/call-job"`)
	s.new.awaitUndone(cancelled)
	effects["cancelled/call-job-undone"] = 1
	s.checkEffects(t, effects)
	s.new.cli("doctor", "--ledger")
}

// answerLookups makes the service answer each lookup with only a status.
func (s site) answerLookups(status func(protocol.OperationID) int) {
	s.tool.Change(func(f *lab.Tool) {
		f.Lookup = func(w http.ResponseWriter, id protocol.OperationID) bool {
			w.WriteHeader(status(id))
			return true
		}
	})
}
