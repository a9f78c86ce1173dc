package console

import (
	"slices"
	"strings"

	"github.com/leasehold/leasehold/internal/db/dbquery"
	"github.com/leasehold/leasehold/pkg/store"
)

// addCounts appends the counts to the names of status tabs. The tabs "all" and "live" show sums.
func addCounts(tabs []tab, counts []dbquery.StatusCount) {
	for i, t := range tabs {
		var sum dbquery.StatusCount
		for _, c := range counts {
			if t.Name == "all" || t.Name == word(c.Status) || t.Name == "live" && slices.Contains([]string{"pending", "running"}, c.Status) {
				sum.Count, sum.Partial = sum.Count+c.Count, sum.Partial || c.Partial
			}
		}
		// Show no count if counting stopped early and found nothing, because "0+" would tell the operator nothing.
		if sum.Count > 0 || !sum.Partial {
			tabs[i].Name += " " + atLeast(sum.Count, sum.Partial)
		}
	}
}

// maxInboxItems is the number of operations of each kind that the inbox lists.
const maxInboxItems = 1000

// addInboxCounts appends the counts to the names of the inbox's tabs.
func addInboxCounts(tabs []tab, items []store.InboxItem, all, questions int, user string) {
	counts := map[string]int{"all": all, "question": questions}
	partial := map[string]bool{}
	for _, i := range items {
		kind := word(i.Waiting)
		counts[kind]++
		if counts[kind] == maxInboxItems {
			partial[kind], partial["all"], partial["mine"], partial["unassigned"] = true, true, true, true
		}
		switch i.AssignedTo {
		case user:
			counts["mine"]++
		case "":
			counts["unassigned"]++
		}
	}
	for i, t := range tabs {
		tabs[i].Name += " " + atLeast(int64(counts[t.Name]), partial[t.Name])
	}
}

// atLeast formats a count, and marks it if it is a lower bound.
func atLeast(n int64, partial bool) string {
	if partial {
		return strings.TrimSuffix(number(n), "+") + "+"
	}
	return number(n)
}
