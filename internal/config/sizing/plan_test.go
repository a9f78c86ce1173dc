package sizing_test

import (
	"crypto/rand"
	"encoding/json"
	"fmt"
	"log/slog"
	"strings"
	"testing"
	"time"

	"github.com/leasehold/leasehold/internal/config/sizing"
	"github.com/leasehold/leasehold/internal/testutil/ledgertest"
	"github.com/leasehold/leasehold/internal/testutil/pgtest"
	"github.com/leasehold/leasehold/pkg/protocol"
	"github.com/leasehold/leasehold/pkg/store"
	"github.com/leasehold/leasehold/pkg/tools"
	"github.com/leasehold/leasehold/pkg/worker"
	"github.com/leasehold/leasehold/pkg/workflow"
	"github.com/leasehold/leasehold/pkg/workflow/plan"
)

func TestMain(m *testing.M) { pgtest.Main(m) }

// incompressible returns a JSON string of n bytes.
func incompressible(n int) json.RawMessage {
	text := []byte{'"'}
	for len(text) < n {
		text = append(text, rand.Text()...)
	}
	return append(text[:n-1], '"')
}

// runPlans executes plans of five calls, and returns the growth of the database for each.
func runPlans(t *testing.T, plans, request, response int) float64 {
	t.Helper()
	s := ledgertest.New(t)
	must := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	size := func() (bytes float64) {
		must(s.Probe().QueryRow(t.Context(), `SELECT sum(pg_total_relation_size(oid))::float8 FROM pg_class
		  WHERE relnamespace = 'leasehold'::regnamespace AND relkind = 'r'`).Scan(&bytes))
		return bytes
	}
	empty := size()
	for i := range plans {
		steps := make([]string, 5)
		for k := range steps {
			steps[k] = fmt.Sprintf(`{"id":"s%d","tool":"t","request":{"text":%s}}`, k, incompressible(request))
		}
		_, err := s.Operator.CreateTasks(t.Context(), store.Actor{Name: "test"}, []store.NewTask{{
			TaskID: protocol.TaskID(fmt.Sprint("plan-", i)), Workflow: plan.Name, Input: []byte(`{"steps":[` + strings.Join(steps, ",") + `]}`),
		}})
		must(err)
	}
	cfg := worker.DefaultConfig()
	cfg.Tools = map[string]tools.Capabilities{"t": {Class: tools.ClassNone, MaxRequestMS: 1}}
	w, err := worker.New(cfg, s.Worker, []workflow.Workflow{plan.New()}, slog.New(slog.DiscardHandler), worker.Metrics{})
	must(err)
	ledgertest.Run(t, w)
	s.Until("the plans have succeeded", func() bool {
		claims, err := s.Dispatcher.ClaimOperations(t.Context(), store.ClaimRequest{Owner: protocol.NewOwner(), Slots: map[string]int{"t": 100}, TTL: time.Minute})
		must(err)
		for _, c := range claims {
			_, err := s.Dispatcher.CompleteOperations(t.Context(), []store.OperationResult{{
				Claim: c.Claim, Call: protocol.NewCallID(), Digest: c.Digest, Status: protocol.OperationSucceeded, Basis: "succeeded", Result: incompressible(response),
			}})
			must(err)
		}
		return s.Text(`SELECT bool_and(status = 'succeeded')::text FROM leasehold.agent_runs`) == "true"
	})
	return (size() - empty) / float64(plans)
}

func TestDiskEstimateCountsWhatPlansStore(t *testing.T) {
	t.Parallel()
	pgtest.UseFresh(t)
	for _, call := range []struct{ request, response int }{{200, 4000}, {4000, 200}} {
		h := sizing.DefaultHistory()
		h.PayloadBytes = call.request + call.response
		d, err := sizing.EstimateDisk(h)
		measured := runPlans(t, 100, call.request, call.response)
		t.Logf("%+v: estimated %d bytes a run, measured %.0f", call, d.LiveRun, measured)
		if ratio := float64(d.LiveRun) / measured; err != nil || ratio < 0.8 || ratio > 1.4 {
			t.Errorf("the estimate is %.2f times the measurement: %v", ratio, err)
		}
	}
}
