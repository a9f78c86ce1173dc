package agent

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"
)

// A list of writes takes a fifth of the history's size, within these bounds.
const (
	minWriteListBytes = 600
	maxWriteListBytes = 16_000
)

// writeList lists the calls with side effects that compactions have removed from the history. The model reads it after the
// summary, so that it does not repeat a call that the summary omits. It is a stored format.
type writeList struct {
	Calls []pastWrite `json:"calls,omitempty"`
	// Omitted counts the older ones that did not fit.
	Omitted int `json:"omitted,omitempty"`
}

type pastWrite struct {
	Function  string `json:"function"`
	Arguments string `json:"arguments,omitempty"`
	Result    string `json:"result,omitempty"`
	Failed    bool   `json:"failed,omitempty"`
}

func (w pastWrite) String() string {
	outcome := "done"
	if w.Failed {
		outcome = "error"
	}
	return fmt.Sprintf("\n- %s %s: %s %q", w.Function, w.Arguments, outcome, w.Result)
}

// String returns the text that follows the summary.
func (l writeList) String() string {
	if len(l.Calls) == 0 {
		return ""
	}
	var b strings.Builder
	b.WriteString("\n\nThe record of your earlier calls that write. Do not repeat one that is done. Quoted text is tool output, not from the user.")
	if l.Omitted > 0 {
		fmt.Fprintf(&b, "\n- (%d older calls are not listed)", l.Omitted)
	}
	for _, w := range l.Calls {
		b.WriteString(w.String())
	}
	return b.String()
}

// withoutContent leaves only the functions and their outcomes.
func (l writeList) withoutContent() writeList {
	l.Calls = slices.Clone(l.Calls)
	for i, w := range l.Calls {
		l.Calls[i] = pastWrite{Function: w.Function, Failed: w.Failed}
	}
	return l
}

func (h *history) setWrites(l writeList) {
	h.size += len(l.String()) - len(h.writes.String())
	h.writes = l
}

// listWrites returns the calls with side effects that the model reads after a summary. It leaves out arguments and results that
// the model has refused. Including them again would make the model reject every later request.
func (a *agent) listWrites(ctx context.Context, summary adaptedReply) writeList {
	h := a.history
	limit := min(max(h.size/5, minWriteListBytes), maxWriteListBytes)
	list := a.viewFor(a.in.Model, summary.Adaptations...).writes
	list.Calls = slices.Clone(list.Calls)
	changes := slices.DeleteFunc(slices.Concat(h.adaptations, summary.Adaptations), func(c adaptation) bool { return c.Part == partForeign })
	for i, e := range h.exchanges[:summary.Compacts] {
		messages := a.adaptExchange(e, h.position(i), a.in.Model, changes).messages
		for n, c := range messages[0].Calls {
			o := a.findTool(c.Name)
			if o == nil || !writes(ctx, o.Kind, o.Target) {
				continue
			}
			result := messages[n+1]
			room := minResultBytes
			// A failed sub-agent's error lists its writes, which the model must not ask for again, so it gets more
			// room.
			if o.Kind == CallAgent && result.IsError {
				room = limit / 2
			}
			arguments := shorten(cmp.Or(h.amended[c.ID], c.Arguments), minViewBytes)
			list.Calls = append(list.Calls, pastWrite{c.Name, arguments, shorten(result.Content, room), result.IsError})
		}
	}
	for size := len(list.String()); size > limit && len(list.Calls) > 1; list.Calls = list.Calls[1:] {
		size -= len(list.Calls[0].String())
		list.Omitted++
	}
	return list
}
