package main

import (
	"context"
	"fmt"
	"math/rand/v2"
	"time"

	"github.com/leasehold/leasehold/pkg/protocol"
	"github.com/leasehold/leasehold/pkg/store"
	"github.com/leasehold/leasehold/test/chaos/remote"
	"github.com/leasehold/leasehold/test/lab"
)

// The mixed tools have a sure lookup, and entries that differ between processes, as during a rollout.
// A call stores the limits of the worker that registered it, and another process sends it with its own.
const (
	// shortTool differs only in attempts.
	shortTool = "short"
	// longTool also differs in timeout and max_request, and so in the length of its claims.
	longTool = "long"
)

const (
	// claimTTL is that of lab.BaseSettings.
	claimTTL = 5 * time.Second
	// mostAttempts is the highest setting in mixedVersions.
	mostAttempts = 3
)

// mixedVersion is one version of the mixed tools' entries. Zero attempts leaves that key unset.
type mixedVersion struct {
	timeout, maxRequest time.Duration
	attempts            int
}

// A slow request of the last two versions outlasts the send window that the first would give it.
var mixedVersions = []mixedVersion{
	{remote.RequestTimeout, remote.MaxRequest, 0},
	{12 * time.Second, 12 * time.Second, 2},
	{14 * time.Second, 15 * time.Second, mostAttempts},
}

// options configures the mixed tools of a process, for the service at url.
func (v mixedVersion) options(url string) []lab.Option {
	// The timeout's header comes from a variable, so that all versions describe the same request.
	const entry = `
- name: %[1]s
  kind: http
  slots: 20
  config:
    url: %[2]s
    query: {url: '%[2]s'}
    timeout: %[3]s
    connect_timeout: 500ms
    headers: [{name: X-Client, value_env: LAB_CLIENT}, {name: ` + remote.TimeoutHeader + `, value_env: TIMEOUT_%[1]s}]
    capabilities: {class: operation_query, absence_is_proof: true, max_request: %[4]s, %[5]s}`
	url += "/" + string(remote.Scripted)
	common := "settle: " + remote.Settle.String()
	if v.attempts > 0 {
		common += fmt.Sprint(", attempts: ", v.attempts)
	}
	return []lab.Option{
		lab.OwnTools(fmt.Sprintf(entry, shortTool, url, remote.RequestTimeout, remote.MaxRequest, common) +
			fmt.Sprintf(entry, longTool, url, v.timeout, v.maxRequest, common)),
		// A run keeps its slot until it parks, so the runs that wait for these tools would starve the others.
		lab.Set("worker.slots", "60"),
		lab.Env("TIMEOUT_" + shortTool + "=" + remote.RequestTimeout.String()),
		lab.Env("TIMEOUT_" + longTool + "=" + v.timeout.String()),
	}
}

// mixedCalls are submitted in turn. Those without a fault keep the tools from pausing for long.
var mixedCalls = []struct {
	tool   string
	script remote.Script
}{
	{longTool, remote.Script{Slow: true}},
	{shortTool, remote.Script{Drops: 1}},
	{longTool, remote.Script{Slow: true, Cut: true}},
	{shortTool, remote.Script{}},
	{longTool, remote.Script{}},
	{shortTool, remote.Script{Drops: mostAttempts}},
	{longTool, remote.Script{Drops: 1, Slow: true, Cut: true}},
	{shortTool, remote.Script{}},
	{longTool, remote.Script{}},
}

// mixedTasks is the LIKE pattern of the ids of the tasks that call the mixed tools. A proof of absence
// needs a reconciler that has seen a steady clock for a whole send window, so many of these tasks wait until
// the faults end. They therefore do not count towards the target of live runs.
const mixedTasks = "mixed-%"

// submitMixed returns the activity that creates those tasks.
func (l *workload) submitMixed() activity {
	created := 0
	return activity{400 * time.Millisecond, func(ctx context.Context, _ *rand.Rand) error {
		call := mixedCalls[created%len(mixedCalls)]
		_, err := l.operator.CreateTasks(ctx, actor(""), []store.NewTask{{
			TaskID: protocol.TaskID(fmt.Sprint("mixed-", created)), Workflow: "plan", MaxAttempts: 1000,
			Input: lab.Plan(lab.Step{ID: "s1", Tool: call.tool, Request: call.script}),
		}})
		if err == nil {
			created++
		}
		return err
	}}
}

// mixedFigures counts the calls of the mixed tools by what the service saw of them.
type mixedFigures struct {
	// Long calls had an effect that took longer than claim_ttl.
	Long int `json:"long"`
	// Underestimated are those whose effect came after the send window of their stored max_request.
	Underestimated int `json:"underestimated"`
	// Resent calls succeeded after a proven absence.
	Resent int `json:"resent"`
	// Exhausted calls failed after all of their attempts.
	Exhausted int `json:"exhausted"`
}

// checkMixed counts the calls of the mixed tools, and finds those that were sent too often.
func checkMixed(a snapshot, records map[string]remote.Record) (f mixedFigures, out []violation) {
	for _, o := range a.Operations {
		r := records[o.ID]
		if r.Endpoint != remote.Scripted {
			continue
		}
		if r.Arrivals > max(o.MaxAttempts, 1) {
			out = append(out, violation{illegal, o.ID, fmt.Sprintf("delivered %d times with attempts: %d", r.Arrivals, o.MaxAttempts)})
		}
		if r.Delay > claimTTL {
			f.Long++
		}
		if r.Delay > claimTTL+o.MaxRequest+remote.Settle {
			f.Underestimated++
		}
		switch {
		case r.Arrivals > 1 && r.Effects > 0:
			f.Resent++
		case r.Arrivals > 1 && r.Arrivals == o.MaxAttempts:
			f.Exhausted++
		}
	}
	return f, out
}
