package causes

import (
	"fmt"
	"slices"
	"strings"

	"github.com/leasehold/leasehold/pkg/store"
)

// Demand is what a run needs from a worker. Model is empty unless the run is an agent's.
type Demand struct{ Workflow, Queue, Model string }

// Warning says what no worker serves, or is empty.
func (d Demand) Warning(workers []store.WorkerReport, hideShared bool) string {
	short := shortageOf(workers, d)
	if short.missing == "" {
		return ""
	}
	return short.summary() + ". " + short.advice(hideShared)
}

// shortage is the part of a demand that no reporting worker meets.
type shortage struct {
	// missing is a phrase such as "workflow refnud". It is empty if a worker meets the demand.
	missing string
	// served lists the alternatives that workers do serve.
	served []string
}

// shortageOf filters the workers by the demand's workflow, then its queue, then its model. It reports
// the first of these that leaves no worker.
func shortageOf(workers []store.WorkerReport, d Demand) shortage {
	for _, need := range []struct {
		name, phrase string
		of           func(store.WorkerReport) []string
	}{
		{d.Workflow, "workflow " + d.Workflow, func(w store.WorkerReport) []string { return w.Workflows }},
		{d.Queue, fmt.Sprintf("queue %s for workflow %s", d.Queue, d.Workflow), func(w store.WorkerReport) []string { return w.Queues }},
		{d.Model, "model " + d.Model, func(w store.WorkerReport) []string { return w.Models }},
	} {
		var left []store.WorkerReport
		var served []string
		for _, w := range workers {
			// A worker with its own agent workflow reports no models, and may have any.
			if names := need.of(w); need.name == "" || len(names) == 0 || slices.Contains(names, need.name) {
				left = append(left, w)
			} else if len(left) == 0 {
				served = append(served, names...)
			}
		}
		workers = left
		if len(left) == 0 {
			slices.Sort(served)
			return shortage{need.phrase, slices.Compact(served)}
		}
	}
	return shortage{}
}

func (s shortage) summary() string { return "no worker serves " + s.missing }

// maxAlternatives is how many served names an advice lists.
const maxAlternatives = 8

func (s shortage) advice(hideShared bool) string {
	if len(s.served) == 0 {
		return "Start a worker."
	}
	if hideShared {
		return "Check the name, or start a worker that serves it."
	}
	names := strings.Join(s.served[:min(len(s.served), maxAlternatives)], ", ")
	if len(s.served) > maxAlternatives {
		names += " and others"
	}
	return "Check the name, or start a worker that serves it. Workers serve: " + names + "."
}
