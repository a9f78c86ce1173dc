package main

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/leasehold/leasehold/test/chaos/remote"
)

// duplicateIntents finds business intents that took effect under more than one operation id. An
// intent is a task and the part of a step id before the colon.
func duplicateIntents(a account, records map[string]remote.Record) (out []breach) {
	effects := map[string][]string{}
	for _, o := range a.Operations {
		if records[o.ID].Effects > 0 {
			step, _, _ := strings.Cut(o.Step, ":")
			effects[o.Task+" "+step] = append(effects[o.Task+" "+step], o.ID)
		}
	}
	for _, intent := range slices.Sorted(maps.Keys(effects)) {
		if ids := effects[intent]; len(ids) > 1 {
			out = append(out, breach{duplicate, intent, fmt.Sprint("took effect as each of ", ids)})
		}
	}
	return out
}
