//go:build release

package load_test

import (
	"fmt"

	"github.com/leasehold/leasehold/test/lab"
)

// compare checks that every operation has succeeded with exactly one effect and has stored its id,
// and that every effect has an operation. It returns the numbers of operations and requests.
func (s *fixture) compare() (operations, arrivals int) {
	s.t.Helper()
	type operation struct{ id, run, status, remote string }
	rows, err := s.Probe.Query(s.t.Context(),
		`SELECT operation_id, run_id::text, status, coalesce(remote_id, '') FROM leasehold.tool_operations`)
	if err != nil {
		s.t.Fatal(err)
	}
	known := map[string]operation{}
	for rows.Next() {
		var o operation
		if err := rows.Scan(&o.id, &o.run, &o.status, &o.remote); err != nil {
			s.t.Fatal(err)
		}
		known[o.id] = o
	}
	if rows.Err() != nil {
		s.t.Fatal(rows.Err())
	}
	effects := map[string][]lab.Payment{}
	for _, e := range s.payments.Ledger() {
		if e.Kind != "effect" {
			arrivals++
			continue
		}
		effects[e.OperationID] = append(effects[e.OperationID], e)
	}
	var wrong []string
	for id, o := range known {
		if n := len(effects[id]); o.status != "succeeded" || n != 1 {
			wrong = append(wrong, fmt.Sprintf("%s is %s and has %d effects", id, o.status, n))
		} else if e := effects[id][0]; e.EffectID != o.remote || e.RunID != o.run {
			wrong = append(wrong, fmt.Sprintf("%s of %s is %s of %s at the service", o.remote, o.run, e.EffectID, e.RunID))
		}
	}
	for id := range effects {
		if _, ok := known[id]; !ok {
			wrong = append(wrong, fmt.Sprintf("the effect of %q is of no operation", id))
		}
	}
	for _, w := range wrong[:min(len(wrong), 10)] {
		s.t.Error(w)
	}
	if len(wrong) > 0 {
		s.t.Errorf("%d differences between the ledgers", len(wrong))
	}
	return len(known), arrivals
}
