package console

import (
	"fmt"
	"slices"
	"strings"

	"github.com/leasehold/leasehold/internal/control"
	"github.com/leasehold/leasehold/pkg/protocol"
	"github.com/leasehold/leasehold/pkg/store"
)

// effectOrder has the states of effects, from those that need an operator to those that no longer exist.
var effectOrder = []string{"undo_failed", "possible", control.InProgress, "given_up", "standing", "being_undone", "undone", "not_sent"}

func isGone(state string) bool { return state == "undone" || state == "not_sent" }

// effectCounts has the number of a family's effects in each state. It is nil if they were not counted.
type effectCounts map[string]int

// Counted reports whether the numbers are known.
func (c effectCounts) Counted() bool { return c != nil }

// Remaining describes the effects that exist or may exist, or returns "".
func (c effectCounts) Remaining() string {
	var parts []string
	for _, state := range effectOrder {
		if c[state] > 0 && !isGone(state) {
			parts = append(parts, fmt.Sprint(c[state], " ", word(state)))
		}
	}
	return strings.Join(parts, ", ")
}

// AllUndone reports whether there were effects, and none is left.
func (c effectCounts) AllUndone() bool { return c["undone"] > 0 && c.Remaining() == "" }

// effectTable lists the effects of a family in effectOrder.
type effectTable struct {
	Rows  []effectRow
	Total int
	// Counts is nil if Rows leaves effects out.
	Counts effectCounts
}

type effectRow struct {
	store.EffectView
	control.EffectDetail

	Gone bool
}

func (c *Console) effectTable(q *request, task protocol.TaskID) (effectTable, error) {
	family, err := c.Control.TaskEffects(q.Context(), task)
	if err != nil {
		return effectTable{}, err
	}
	var remaining []protocol.OperationID
	for _, e := range family.Effects {
		if !isGone(e.State) {
			remaining = append(remaining, e.OperationID)
		}
	}
	details, err := c.Control.EffectDetails(q.Context(), remaining)
	t := effectTable{Total: family.Total, Counts: effectCounts{}}
	for _, e := range family.Effects {
		if details[e.OperationID].InProgress && e.State == "possible" {
			e.State = control.InProgress
		}
		t.Rows = append(t.Rows, effectRow{e, details[e.OperationID], isGone(e.State)})
		t.Counts[e.State]++
	}
	if len(t.Rows) < t.Total {
		t.Counts = nil
	}
	slices.SortStableFunc(t.Rows, func(a, b effectRow) int {
		return slices.Index(effectOrder, a.State) - slices.Index(effectOrder, b.State)
	})
	return t, err
}

func (t effectTable) tasks() []protocol.TaskID {
	return column(t.Rows, func(e effectRow) protocol.TaskID { return e.TaskID })
}
