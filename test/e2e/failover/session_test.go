//go:build release

package failover_test

import (
	"net/http"
	"strings"
	"testing"

	"github.com/leasehold/leasehold/internal/testutil/pgtest"
	"github.com/leasehold/leasehold/pkg/protocol"
	"github.com/leasehold/leasehold/pkg/store"
	"github.com/leasehold/leasehold/pkg/tools"

	"github.com/leasehold/leasehold/test/lab"
	"github.com/leasehold/leasehold/test/lab/labtest"
)

// withDefault makes a database whose sessions start with a setting.
func withDefault(t *testing.T, setting string) *pgtest.DB {
	t.Helper()
	db := pgtest.New(t)
	if _, err := db.Conn(t, "superuser").Exec(t.Context(), `ALTER DATABASE `+db.Name+` SET `+setting); err != nil {
		t.Fatal(err)
	}
	return db
}

func untilNotReady(w *lab.World, p *lab.Process, reason string) {
	w.T.Helper()
	w.Until(p.Name+" is not ready: "+reason, func() bool {
		code, body := p.Get("/readyz")
		return code == http.StatusServiceUnavailable && strings.Contains(body, reason)
	})
}

func TestRunsSucceedWhenTheDefaultIsolationIsSerializable(t *testing.T) {
	t.Parallel()
	w := labtest.On(t, withDefault(t, `default_transaction_isolation = serializable`), &programs)
	w.AddTool("pay", lab.NewTool(t), tools.ClassOperationQuery, nil)
	for _, role := range []string{"worker", "dispatcher", "reconciler"} {
		w.Start(role).Ready()
	}
	w.UntilRun(w.Submit(store.NewTask{Input: lab.Chain("pay", 2)}), protocol.RunSucceeded)
}

func TestReadinessFailsWhenNoWorkIsPossible(t *testing.T) {
	t.Parallel()
	t.Run("serializable behind a pooler", func(t *testing.T) {
		t.Parallel()
		w := labtest.On(t, pgtest.NewPooler(t, withDefault(t, `default_transaction_isolation = serializable`), "exec"), &programs)
		untilNotReady(w, w.Start("worker"), "SET default_transaction_isolation")
	})
	t.Run("login of another role", func(t *testing.T) {
		t.Parallel()
		w := labtest.New(t, &programs)
		untilNotReady(w, w.Start("worker", lab.Through(w.DB.DSN("dispatcher"))), "lacks the privileges of leasehold_worker")
	})
	t.Run("read-only while dispatch is paused", func(t *testing.T) {
		t.Parallel()
		w := labtest.New(t, &programs)
		if err := w.Operator.SetGate(t.Context(), "no_dispatch", store.Actor{Name: "ann", Reason: "incident"}); err != nil {
			t.Fatal(err)
		}
		w.Exec(`ALTER DATABASE ` + w.Text(`SELECT current_database()`) + ` SET default_transaction_read_only = on`)
		untilNotReady(w, w.Start("worker"), "read_only")
	})
}
