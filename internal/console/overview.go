package console

import (
	"fmt"
	"time"

	"github.com/leasehold/leasehold/internal/control"
	"github.com/leasehold/leasehold/pkg/store"
)

// overviewPage summarizes the platform's state.
type overviewPage struct {
	frame

	Workflows workflowTable
	Now       sample
	Figures   []figure
	Runs      bars
	Taken     bars
	Samples   int
	Gates     []string
	Queues    []queueRow
	Pauses    []store.ToolPause
}

// figure is a number and a plot of its recent values.
type figure struct {
	Label, Value, Unit, More, Tone string
	Line                           line
}

func (c *Console) overview(q *request) error {
	minutes, err := c.Control.BrowseThroughput(q.Context())
	if err != nil {
		return err
	}
	queues, err := c.queueRows(q.Context())
	if err != nil {
		return err
	}
	pauses, err := c.Control.ToolPauses(q.Context())
	if err != nil {
		return err
	}
	list := c.samples.all(q.Context())
	p := overviewPage{frame: q.frame("Overview", "overview"), Now: c.samples.now(q.Context()), Samples: len(list), Gates: []string{"open", "no_dispatch", "closed"}}
	if p.Workflows, err = c.workflowTable(q); err != nil {
		return err
	}
	p.Figures, p.Queues, p.Pauses = figures(list), queues, pauses
	p.Runs, p.Taken = plotRuns(minutes), plotTakeovers(minutes)
	q.show(200, "overview", p)
	return nil
}

func figures(list []sample) []figure {
	if len(list) == 0 {
		return nil
	}
	n := list[len(list)-1]
	plot := func(what string, f func(sample) float64) line { return plotLine(what, list, f) }
	count := func(f func(store.Overview) int64) func(sample) float64 {
		return func(s sample) float64 { return float64(f(s.Overview)) }
	}
	health := "ok"
	switch {
	case n.Expired > 0:
		health = "warn"
	case n.Leases == 0:
		health = "calm"
	}
	doubt := "ok"
	if control.UnknownNeedsAttention(n.Overview) {
		doubt = "warn"
	}
	age := plot("age of the oldest unknown operation, in seconds", func(s sample) float64 { return s.OldestUnknown.Seconds() })
	for i := range age.Y {
		age.Y[i] += " s"
	}
	return []figure{
		{
			Label: "Accepted writes", Value: fmt.Sprintf("%.1f", n.WriteRate), Unit: "per second",
			More: fmt.Sprintf("%.1f operation transitions per second", n.TransitionRate),
			Line: plot("accepted writes per second", func(s sample) float64 { return s.WriteRate }),
		},
		{
			Label: "Queue depth", Value: number(n.Queued), Unit: "runs", More: oldest(n.Queued, n.OldestQueued),
			Line: plot("runs in the queue", count(func(o store.Overview) int64 { return o.Queued })),
		},
		{
			Label: "Leases held", Value: number(n.Leases), More: fmt.Sprintf("%s expired and not taken over", number(n.Expired)), Tone: health,
			Line: plot("leases held", count(func(o store.Overview) int64 { return o.Leases })),
		},
		{
			Label: "Held after a takeover", Value: number(n.TakenOver), Unit: "leases", More: "the previous owner's lease expired",
			Line: plot("leases held after a takeover", count(func(o store.Overview) int64 { return o.TakenOver })),
		},
		{
			Label: "Waiting to be sent", Value: number(n.Prepared), Unit: "operations", More: oldest(n.Prepared, n.OldestPrepared),
			Line: plot("operations waiting to be sent", count(func(o store.Overview) int64 { return o.Prepared })),
		},
		{
			Label: "Oldest unknown operation", Value: oldestValue(n.Unknown, n.OldestUnknown), Tone: doubt,
			More: fmt.Sprintf("%s unknown or in progress, %s of them need review", number(n.Unknown), number(n.NeedsPerson)),
			Line: age,
		},
	}
}

func oldest(n int64, d time.Duration) string {
	if n == 0 {
		return "none waiting"
	}
	return "the oldest for " + span(d)
}

func oldestValue(n int64, d time.Duration) string {
	if n == 0 {
		return "none"
	}
	return span(d)
}

// setGate changes the gate's state. It cannot open the gate after a failover or restore that has not been acknowledged.
func (c *Console) setGate(q *request) (string, error) {
	if err := c.Control.SetGate(q.Context(), q.PostFormValue("state"), q.by()); err != nil {
		return "", err
	}
	if err := c.samples.take(q.Context()); err != nil {
		c.Logger.WarnContext(q.Context(), "console could not sample the database", "error", err)
	}
	return "/overview?done=gate", nil
}
