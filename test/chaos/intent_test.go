//go:build ci

package main

import (
	"testing"

	"github.com/leasehold/leasehold/test/chaos/remote"
)

func TestDuplicateUnderAnotherOperationIDIsFound(t *testing.T) {
	t.Parallel()
	a := snapshot{Operations: []operation{
		{ID: "1", Task: "twice", Step: "s1:card"},
		{ID: "2", Task: "twice", Step: "s1:wallet"},
		{ID: "3", Task: "once", Step: "s1:card"},
		{ID: "4", Task: "once", Step: "s1:wallet"},
		{ID: "5", Task: "a", Step: "s1", Invoice: "invoice-1"},
		{ID: "6", Task: "b", Step: "s2", Invoice: "invoice-1"},
	}}
	got := duplicateIntents(a, map[string]remote.Record{"1": {Effects: 1}, "2": {Effects: 1}, "4": {Effects: 1}, "5": {Effects: 1}, "6": {Effects: 1}})
	if len(got) != 2 || got[0].Subject != "invoice-1" || got[1].Subject != "twice s1" {
		t.Errorf("breaches = %v, want one for invoice-1 and one for task twice", got)
	}
}
