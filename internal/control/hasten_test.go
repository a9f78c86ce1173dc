package control_test

import (
	"testing"
	"time"

	"github.com/leasehold/leasehold/internal/control"
	"github.com/leasehold/leasehold/internal/testutil/ledgertest"
	"github.com/leasehold/leasehold/pkg/protocol"
	"github.com/leasehold/leasehold/pkg/store"
)

func TestHastenRunsKeepsSleepsAndLastAttempts(t *testing.T) {
	t.Parallel()
	s := ledgertest.New(t)
	by := store.Actor{Name: "test", Reason: "new code"}
	pause := func(id protocol.TaskID, attempts int, kind store.WriteKind, payload string) {
		created, err := s.Operator.CreateTasks(t.Context(), by, []store.NewTask{{TaskID: id, Workflow: "w", MaxAttempts: attempts}})
		if err != nil {
			t.Fatal(err)
		}
		a, err := s.Worker.AcquireLease(t.Context(), created[0].RunID, protocol.NewOwner(), time.Minute, "test")
		if err != nil {
			t.Fatal(err)
		}
		w := store.Write{Lease: a.Lease, Expected: a.Revision, Call: protocol.NewCallID(), TTL: time.Minute, Kind: kind, Payload: []byte(payload)}
		if kind == store.WriteRetry {
			w.Delay = time.Hour
		} else {
			w.Wait.Timeout = time.Hour
		}
		if err := s.Worker.Commit(t.Context(), w).Err; err != nil {
			t.Fatal(err)
		}
	}
	s.Blocked()
	pause("no-app", 2, store.WritePark, `{"missing_app": "is not running"}`)
	pause("sleeping", 3, store.WritePark, `{}`)
	pause("retrying", 3, store.WriteRetry, `{"error": "x"}`)
	pause("last-attempt", 2, store.WriteRetry, `{"error": "x"}`)

	if err := control.New(s.Operator, control.Options{}).HastenRuns(t.Context(), by); err != nil {
		t.Fatal(err)
	}
	due := s.Text(`SELECT string_agg(task_id, ' ' ORDER BY task_id) FROM leasehold.run_queue JOIN leasehold.agent_runs USING (run_id) WHERE ready`)
	if want := "blocked-order no-app retrying"; due != want {
		t.Errorf("due runs: %s, want %s", due, want)
	}
}
