//go:build ci && !race

package store_test

import (
	"encoding/json"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/leasehold/leasehold/internal/testutil/pgtest"
	"github.com/leasehold/leasehold/internal/tool/rules"
	"github.com/leasehold/leasehold/pkg/protocol"
)

func TestRenewalIsCheapInALargeFleet(t *testing.T) {
	t.Parallel()
	pgtest.UseFresh(t)
	b := setup(t)
	tools := toolRules{}
	for i := range 200 {
		var text strings.Builder
		for text.Len() < 3500 {
			text.WriteString(protocol.NewOwner().String())
		}
		tools[fmt.Sprint("tool", i)] = rules.Tool{ChecksInput: true, InputSchema: `{"description":"` + text.String() + `"}`}
	}
	for i := range 30 {
		b.reportTools(fmt.Sprint("p", i), tools)
	}
	tools["tool7"] = rules.Tool{Approval: true}
	began := time.Now()
	b.reportTools("new", tools)
	first := time.Since(began)
	b.wantRules("tool7", "approval, input_schema")

	conn, err := b.reconciler.Pool().Acquire(b.ctx)
	b.noError(err)
	defer conn.Release()
	renew := `EXPLAIN (ANALYZE, BUFFERS, FORMAT JSON) SELECT leasehold.renew_report('` +
		b.text(`SELECT process_id::text FROM leasehold.process_reports WHERE name = 'p0'`) + `', 'reconciler', 45000)`
	var plans []struct {
		Plan struct {
			Hit  int `json:"Shared Hit Blocks"`
			Read int `json:"Shared Read Blocks"`
		}
	}
	for range 2 { // the first call of a session also reads the catalogue
		var plan []byte
		b.noError(conn.QueryRow(b.ctx, renew).Scan(&plan))
		b.noError(json.Unmarshal(plan, &plans))
	}
	buffers, stored := plans[0].Plan.Hit+plans[0].Plan.Read, b.text(`SELECT count(*)::text FROM leasehold.reported_schemas`)
	t.Logf("a renewal reads %d buffers; the last first report took %s", buffers, first)
	if buffers == 0 || buffers >= 1000 || stored != "200" {
		t.Errorf("%d buffers, and %s stored schemas", buffers, stored)
	}
}
