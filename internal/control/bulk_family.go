package control

import (
	"context"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/leasehold/leasehold/internal/db/dbquery"
	"github.com/leasehold/leasehold/pkg/protocol"
	"github.com/leasehold/leasehold/pkg/store"
)

// leaveToAncestors removes each run that ends with an ancestor which also matches f. A child is newer than its parent, so it
// would be cancelled first. The parent would see its child fail, and could run a fallback before its own cancellation.
func (s *Service) leaveToAncestors(ctx context.Context, f store.RunQuery, runs []store.RunView) ([]store.RunView, error) {
	var children []protocol.TaskID
	for _, run := range runs {
		if run.TaskID.IsChild() {
			children = append(children, run.TaskID)
		}
	}
	if len(children) == 0 {
		return runs, nil
	}
	links, err := dbquery.ReadCancellingRuns(ctx, s.store.Pool(), children)
	if err != nil {
		return nil, err
	}
	descendants := map[protocol.RunID][]protocol.TaskID{}
	for _, link := range links {
		descendants[link.RunID] = append(descendants[link.RunID], link.TaskID)
	}
	ancestors, err := s.store.GetRuns(ctx, slices.Collect(maps.Keys(descendants)))
	left := map[protocol.TaskID]bool{}
	for _, ancestor := range ancestors {
		for _, task := range descendants[ancestor.RunID] {
			left[task] = left[task] || ancestorMatches(f, ancestor)
		}
	}
	return slices.DeleteFunc(runs, func(run store.RunView) bool { return left[run.TaskID] }), err
}

// ancestorMatches reports whether a cancellation by f selects the live ancestor of a matching run. It ignores the tenant and
// the labels, which a child inherits.
func ancestorMatches(f store.RunQuery, run store.RunView) bool {
	return (f.Status == "live" || f.Status == string(run.Status)) &&
		(f.Workflow == run.Workflow || f.Workflow == "" && !strings.HasPrefix(string(run.TaskID), "compensate/")) &&
		(f.Queue == "" || f.Queue == run.Queue) &&
		(f.Since == 0 || time.Since(run.CreatedAt) <= f.Since)
}
