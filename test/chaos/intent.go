package main

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/leasehold/leasehold/test/chaos/remote"
)

// onceTool has once_within. Tasks and the model carelessly call it for the same invoices.
const onceTool = "once"

// duplicateIntents finds business intents that took effect under more than one operation id. An
// intent is an invoice, or else a task and the part of a step id before the colon.
func duplicateIntents(a snapshot, records map[string]remote.Record) (out []violation) {
	effects := map[string][]string{}
	for _, o := range a.Operations {
		if records[o.ID].Effects > 0 {
			step, _, _ := strings.Cut(o.Step, ":")
			intent := cmp.Or(o.Invoice, o.Task+" "+step)
			effects[intent] = append(effects[intent], o.ID)
		}
	}
	for _, intent := range slices.Sorted(maps.Keys(effects)) {
		if ids := effects[intent]; len(ids) > 1 {
			out = append(out, violation{duplicate, intent, fmt.Sprint("took effect as each of ", ids)})
		}
	}
	return out
}
