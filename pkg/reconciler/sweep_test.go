package reconciler_test

import (
	"context"
	"net/http"
	"testing"
	"time"

	"github.com/leasehold/leasehold/internal/testutil/ledgertest"
	"github.com/leasehold/leasehold/internal/testutil/pgtest"
	"github.com/leasehold/leasehold/pkg/protocol"
	"github.com/leasehold/leasehold/pkg/store"
	"github.com/leasehold/leasehold/pkg/tools"
	"github.com/leasehold/leasehold/test/lab"
)

func TestExpiredClaimMakesOperationUnknown(t *testing.T) {
	t.Parallel()
	b := setup(t)
	id := b.Plan("mail", unkeyed(), `{"to":"a"}`)[0]
	b.claim(t, "mail", 50*time.Millisecond)
	ledgertest.Run(t, b.reconciler(t, fast(), nil, b.tool(t, "mail", unkeyed(), 4, nil)))
	b.awaitStatus(id, protocol.OperationUnknown)
	if s := b.Text(`SELECT string_agg(from_status || '>' || to_status, ' ' ORDER BY revision) FROM leasehold.operation_journal
		WHERE operation_id = $1 AND entry = 0`, string(id)); s != "prepared>dispatching dispatching>unknown" {
		t.Errorf("transitions: %s", s)
	}
}

// In riverqueue/river#1302, a sweep acted on a stale read, and requeued a job that had finished in
// the meantime.
func TestSweepSkipsOperationWhoseResultIsBeingWritten(t *testing.T) {
	t.Parallel()
	pgtest.UseFresh(t)
	b := setup(t)
	b.Plan("mail", unkeyed(), `{"to":"a"}`)
	finished := b.claim(t, "mail", 50*time.Millisecond)
	others := b.Plan("mail", unkeyed(), `{"to":"b"}`, `{"to":"c"}`)
	b.claim(t, "mail", 50*time.Millisecond)
	b.claim(t, "mail", 50*time.Millisecond)

	// Keep the result's transaction open while the claims expire.
	tx, err := b.DB.Pool(t, "dispatcher").Begin(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = tx.Rollback(context.WithoutCancel(t.Context())) }()
	if _, err := tx.Exec(t.Context(), `SELECT leasehold.complete_operations(ARRAY[$1], ARRAY[$2], ARRAY[$3::bigint],
		ARRAY[gen_random_uuid()], ARRAY[$4], ARRAY['succeeded'], ARRAY['r-1'], ARRAY['{}'::jsonb], ARRAY['succeeded'],
		ARRAY[NULL::jsonb], ARRAY[NULL::text], ARRAY[NULL::bigint], 0)`,
		string(finished.Claim.OperationID), finished.Claim.Owner.String(), int64(finished.Claim.Revision), finished.Digest); err != nil {
		t.Fatal(err)
	}
	cfg := fast()
	cfg.StuckAfter = time.Minute // the open transaction above must not be terminated
	ledgertest.Run(t, b.reconciler(t, cfg, nil, b.tool(t, "mail", unkeyed(), 4, nil)))
	for _, id := range others {
		b.awaitStatus(id, protocol.OperationUnknown)
	}
	if err := tx.Commit(t.Context()); err != nil {
		t.Fatal(err)
	}
	b.awaitStatus(finished.Claim.OperationID, protocol.OperationSucceeded)
	if revision := b.Column(finished.Claim.OperationID, "revision"); revision != "2" || b.remote.Queries(finished.Claim.OperationID) != 0 {
		t.Errorf("revision %s", revision)
	}
}

func TestRunWithExpiredLeaseIsRequeued(t *testing.T) {
	t.Parallel()
	b := setup(t)
	created, err := b.Operator.CreateTasks(t.Context(), store.Actor{Name: "test"}, []store.NewTask{{TaskID: "t", Workflow: "test"}})
	if err != nil || created[0].Err != nil {
		t.Fatal(err, created)
	}
	if _, err := b.Worker.AcquireLease(t.Context(), created[0].RunID, protocol.NewOwner(), 50*time.Millisecond, "test"); err != nil {
		t.Fatal(err)
	}
	ledgertest.Run(t, b.reconciler(t, fast(), nil))
	b.Until("the run in the queue", func() bool {
		return b.Text(`SELECT count(*)::text FROM leasehold.run_queue WHERE run_id::text = $1`, created[0].RunID.String()) == "1"
	})
	b.Until("the report", func() bool {
		var n int
		b.events.read(func(x *events) { n = x.requeued })
		return n == 1
	})
}

func TestClientStalledInTransactionIsDisconnected(t *testing.T) {
	t.Parallel()
	pgtest.UseFresh(t)
	b := setup(t)
	id := b.Plan("mail", unkeyed(), `{"to":"a"}`)[0]
	conn := b.DB.Conn(t, "dispatcher")
	tx, err := conn.Begin(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	// The client claims and then goes silent, like a stopped process.
	if _, err := tx.Exec(t.Context(), `SELECT leasehold.claim_operations($1, ARRAY['mail'], ARRAY[1], 30000, false, '{}', '{}', '{}', '{}', '{}', '{}', '{}', NULL, NULL, NULL, NULL, NULL)`, protocol.NewOwner().String()); err != nil {
		t.Fatal(err)
	}
	cfg := fast()
	cfg.StuckAfter, cfg.WatchEvery = 300*time.Millisecond, 50*time.Millisecond
	ledgertest.Run(t, b.reconciler(t, cfg, nil, b.tool(t, "mail", unkeyed(), 4, nil)))
	b.Until("the row's release", func() bool {
		return b.Text(`SELECT count(*)::text FROM (SELECT FROM leasehold.tool_operations
			WHERE operation_id = $1 FOR UPDATE SKIP LOCKED) free`, string(id)) == "1"
	})
	if err := tx.Commit(t.Context()); err == nil {
		t.Error("the silent client's transaction was committed")
	}
	if b.Status(id) != protocol.OperationPrepared {
		t.Errorf("the operation is %s", b.Status(id))
	}
}

func TestDrainStoresResultOfQueryInFlight(t *testing.T) {
	t.Parallel()
	b := setup(t)
	id := b.unknownOperation(t, "pay", queried(), tools.Unknown, true)
	asked, leave := make(chan struct{}), make(chan struct{})
	b.remote.Change(func(f *lab.Tool) {
		f.Lookup = func(http.ResponseWriter, protocol.OperationID) bool {
			close(asked)
			<-leave
			return false
		}
	})
	stop := ledgertest.Run(t, b.reconciler(t, fast(), nil, b.tool(t, "pay", queried(), 4, nil)))
	<-asked
	time.AfterFunc(200*time.Millisecond, func() { close(leave) }) // during the drain
	if err := stop(); err != nil {
		t.Errorf("run: %v", err)
	}
	if b.Status(id) != protocol.OperationSucceeded {
		t.Errorf("the last query's result was not stored: %s", b.Status(id))
	}
}
