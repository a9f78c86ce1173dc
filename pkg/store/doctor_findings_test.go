//go:build ci && !race

package store_test

import (
	"slices"
	"testing"

	"github.com/leasehold/leasehold/internal/testutil/pgtest"
	"github.com/leasehold/leasehold/pkg/protocol"
	"github.com/leasehold/leasehold/pkg/store"
)

// Each violation is planted into a healthy database. Its own check must report it, and no other may.
func TestEachCheckFindsItsPlantedViolation(t *testing.T) {
	t.Parallel()
	for group, list := range violations() {
		t.Run(group, func(t *testing.T) {
			t.Parallel()
			var b *bundle
			if group == "roles" {
				// Roles are shared by the whole server, so doctor would report these in other
				// tests.
				b = setupIn(t, pgtest.NewPrivate(t, nil))
			} else {
				b = setup(t)
				b.scene()
			}
			auditor := b.open("auditor", nil)
			lookIn := func(w store.DoctorWindow) map[string]store.Finding {
				o := store.DoctorOptions{Samples: 1000, Window: w}
				if group == "roles" { // include the on-request checks
					o.Groups = []store.DoctorGroup{store.DoctorLedger, store.DoctorPrivileges}
				}
				found, err := auditor.Doctor(b.ctx, o)
				if err != nil {
					b.t.Fatal(err)
				}
				by := make(map[string]store.Finding, len(found))
				for _, f := range found {
					by[f.Code] = f
				}
				return by
			}
			look := func() map[string]store.Finding { return lookIn(store.DoctorWindow{}) }
			before := look()
			for _, v := range list {
				t.Run(v.code+" "+v.name, func(t *testing.T) {
					b.t = t
					b.plant(spot{}, renewAllSQL)
					s := v.make(b)
					b.plant(s, v.sql...)
					after := look()
					defer func() { before = after }()
					subject := map[string]string{"task": s.task, "run": s.run, "op": s.op}[v.subject]
					if subject == "" {
						subject = v.subject
					}
					if !newIn(before[v.code], after[v.code], subject) {
						t.Errorf("not found for %s: %+v", subject, after[v.code].Rows)
					}
					// This window has every run, but reads them as on a large database.
					windowed := lookIn(store.DoctorWindow{From: protocol.RunID{15: 1}})
					if found := slices.ContainsFunc(windowed[v.code].Rows, func(r store.FindingRow) bool { return r.Subject == subject }); found == v.wholeOnly {
						t.Errorf("found in a window: %t", found)
					}
					for code, f := range windowed {
						if f.Severity == store.SeverityError && f.Total > after[code].Total {
							t.Errorf("only a window reports %s: %+v", code, f.Rows)
						}
					}
					for code, f := range after {
						if code != v.code && code != v.also && f.Total > before[code].Total {
							t.Errorf("%s found it too: %+v", code, f.Rows)
						}
					}
				})
				b.t = t
			}
		})
	}
}

// renewAllSQL keeps the leases and claims of earlier cases from expiring during a later one.
const renewAllSQL = `
WITH leases AS (
	UPDATE leasehold.worker_leases SET expires_at = now() + '10 min' WHERE expires_at BETWEEN now() AND now() + '1 min'
), claims AS (
	UPDATE leasehold.tool_operations SET dispatch_until = dispatch_until + '10 min', last_send_until = last_send_until + '10 min'
	WHERE status = 'dispatching' AND dispatch_until BETWEEN now() AND now() + '1 min'
)
SELECT 1`

func newIn(before, after store.Finding, subject string) bool {
	return slices.ContainsFunc(after.Rows, func(r store.FindingRow) bool {
		return r.Subject == subject && r.Detail != "" && !slices.Contains(before.Rows, r)
	})
}
