package reconciler

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"sort"
	"time"
)

// reportStats passes the ledger's statistics to Hooks.Stats. For tools that this process does not have, it reports only
// the total numbers of prepared and unknown operations, for the reason given at [OtherTools].
func (r *Reconciler) reportStats(ctx context.Context) (more bool, err error) {
	stats, err := r.store.LedgerStats(ctx)
	if err != nil {
		return false, fmt.Errorf("measure ledger: %w", err)
	}
	var other Unrouted
	var prepared, unknown []string
	stats.PreparedByTool, prepared, other.Prepared = r.splitByTool(stats.PreparedByTool)
	// Drop the other tools: a throttled operation shows that some dispatcher has its tool.
	stats.ThrottledByTool, _, _ = r.splitByTool(stats.ThrottledByTool)
	stats.UnknownByTool, unknown, other.Unknown = r.splitByTool(stats.UnknownByTool)
	maps.DeleteFunc(stats.PausedTools, func(name string, _ time.Duration) bool { return !slices.Contains(r.tools.Names(), name) })
	r.hooks.Stats(stats, other)
	if other != (Unrouted{}) {
		r.log.WarnContext(ctx, "operations wait for tools that this process does not have",
			"prepared", other.Prepared, "prepared_tools", prepared,
			"unknown", other.Unknown, "unknown_tools", unknown)
	}
	return false, nil
}

// splitByTool splits counts that are keyed by tool name. known has the counts of this process's tools, summed by
// tools.Registry.Group. It includes zeros, so that gauges return to zero. others names the remaining tools that have a
// positive count, and total is the sum of their counts.
func (r *Reconciler) splitByTool(byTool map[string]int64) (known map[string]int64, others []string, total int64) {
	known = make(map[string]int64)
	for _, name := range r.tools.Groups() {
		known[name] = 0
	}
	for name, n := range byTool {
		if group := r.tools.Group(name); group != "" {
			known[group] += n
		} else if n > 0 {
			others = append(others, name)
			total += n
		}
	}
	sort.Strings(others)
	return known, others, total
}
