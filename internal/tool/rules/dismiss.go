package rules

import (
	"cmp"
	"context"
	"fmt"
	"slices"

	"github.com/leasehold/leasehold/internal/db/dbquery"
	"github.com/leasehold/leasehold/pkg/protocol"
)

// Dismissal selects the reports of rules that an operator wants to drop. If Process is set, it selects all reports of
// that process. Otherwise it selects the reports of stopped processes: for Tool if that is set, or else all of them.
type Dismissal struct {
	Process, Tool string
	// ChangeIntents allows dropping a report even if that changes how a tool's intents are computed. once_within could
	// then miss a repeat of an earlier call. It is implied if Process is set.
	ChangeIntents bool
	DryRun        bool
}

// Dismissed is the effect of a Dismissal.
type Dismissed struct {
	Found   bool `json:"found"`
	Changes []struct {
		Tool     string
		From, To Tool
	} `json:"changes"`
	RetentionEnds bool `json:"retention_ends"`
	// SchemaEnds has the tools that lose one of several input schemas.
	SchemaEnds []string `json:"schema_ends"`
	// Kept has the tools whose reports were not dropped, because ChangeIntents was not set.
	Kept []string `json:"kept"`
}

// Ends describes each rule that ends.
func (d Dismissed) Ends() (list []string) {
	for _, c := range d.Changes {
		for _, rule := range c.From.list() {
			if !slices.Contains(c.To.list(), rule) {
				list = append(list, c.Tool+": "+rule)
			}
		}
		from, to := c.From, c.To
		resealed := from.IntentSealing != "" && to.IntentSealing != "" && from.IntentSealing != to.IntentSealing
		if from.OnceWithinMS > 0 && to.OnceWithinMS > 0 && (from.IntentKey != to.IntentKey || from.Formerly != to.Formerly || resealed) {
			list = append(list, c.Tool+": its stored intents, so that an earlier call no longer stops its repeat")
		}
	}
	for _, tool := range d.SchemaEnds {
		list = append(list, tool+": an input_schema, so that calls which fit no other wait for an amendment")
	}
	if d.RetentionEnds {
		list = append(list, "the retention rules that only these reports have, so that more may be purged")
	}
	return list
}

// Dismiss drops the reports that q selects. If q names a running process, its reports stay dropped until it restarts.
// The error wraps protocol.ErrNotFound if the process or the tool has no report.
func (d *Database) Dismiss(ctx context.Context, q Dismissal, actor, reason string) (Dismissed, error) {
	done, err := dbquery.DismissReports[Dismissed](ctx, d.pool, q.Process, q.Tool, q.ChangeIntents, q.DryRun, actor, reason)
	if err == nil && !done.Found {
		err = fmt.Errorf("report of %q: %w", cmp.Or(q.Process, q.Tool), protocol.ErrNotFound)
	}
	return done, err
}
