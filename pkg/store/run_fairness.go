package store

import (
	"encoding/json"
	"slices"
	"strconv"
	"strings"
	"sync"
)

// maxServedPriorities is the most priorities that lastServed remembers for one acquireKey. At the limit it forgets them
// all, and the round robin of each starts again at the first tenant.
const maxServedPriorities = 100

// lastServed remembers whose run each worker has acquired last, so that tenants are served round robin
// (order/run_fairness.sql).
type lastServed struct {
	mu sync.Mutex // guards last
	// last has a tenant for each set of workflows and queues, and each priority.
	last map[string]map[int]string
}

func newLastServed() *lastServed { return &lastServed{last: map[string]map[int]string{}} }

// acquireKey identifies the requests that share a position in the queue. It includes SkipLarge: a request that skips
// large runs would otherwise move the round-robin position past the tenants of those runs.
func acquireKey(r AcquireRequest) string {
	return strings.Join(slices.Concat(r.Workflows, r.Queues, []string{strconv.FormatBool(r.SkipLarge)}), " ")
}

// of returns the last tenants by priority as a JSON object.
func (s *lastServed) of(r AcquireRequest) json.RawMessage {
	s.mu.Lock()
	defer s.mu.Unlock()
	text, _ := json.Marshal(s.last[acquireKey(r)]) // a map of strings always encodes
	return text
}

// record notes the tenant that an acquisition served last. The database assigns r.Owners in the order in which it
// serves runs, so the last run is the one whose owner comes last.
func (s *lastServed) record(r AcquireRequest, runs []offeredRun) {
	if len(runs) == 0 {
		return
	}
	final := slices.MaxFunc(runs, func(a, b offeredRun) int {
		return slices.Index(r.Owners, a.Lease.Owner) - slices.Index(r.Owners, b.Lease.Owner)
	})
	if final.outcome != "ok" {
		return
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	key := acquireKey(r)
	if s.last[key] == nil || len(s.last[key]) >= maxServedPriorities {
		s.last[key] = map[int]string{}
	}
	s.last[key][final.priority] = final.Tenant
}
