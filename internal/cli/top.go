package cli

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"os"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/spf13/cobra"
	"golang.org/x/term"

	"github.com/leasehold/leasehold/internal/control"
	"github.com/leasehold/leasehold/internal/control/causes"
	"github.com/leasehold/leasehold/internal/failover/audit"
	"github.com/leasehold/leasehold/internal/text/textfmt"
	"github.com/leasehold/leasehold/internal/vocab"
	"github.com/leasehold/leasehold/pkg/protocol"
	"github.com/leasehold/leasehold/pkg/store"
)

func (e *env) topCommand() *cobra.Command {
	var interval time.Duration
	cmd := &cobra.Command{
		Use:   "top",
		Short: "Show a live summary of the inbox, stuck runs, queues, tools and workers",
		Long: `Show a live summary until q or Ctrl-C. In a pipe or with -o json, print it once.

Each refresh reads the reconciler's statistics and the causes of stuck runs.
Counts stop at 10,000.`,
		Example: `  leasehold top
  leasehold top --interval 10s
  leasehold top -o json | jq .overview.queued`,
		Args: noArgs,
		RunE: e.withLedger(func(ctx context.Context, st ledger, _ []string) error {
			if interval < time.Second {
				return usageError{fmt.Errorf("--interval must be at least 1s, got %s", interval)}
			}
			s := e.newScreen()
			if s == nil {
				v, err := readTop(ctx, st)
				if err != nil {
					return err
				}
				return e.print(v, []string{"what", "value"}, v.rows())
			}
			return e.top(ctx, st, s, interval)
		}),
	}
	cmd.Flags().DurationVar(&interval, "interval", 2*time.Second, "refresh interval")
	return cmd
}

// top draws on the alternate screen, so that the terminal's content is restored afterwards.
func (e *env) top(ctx context.Context, st ledger, s *screen, interval time.Duration) error {
	ctx, quit := context.WithCancel(ctx)
	defer quit()
	defer e.keys(quit)()
	if _, err := fmt.Fprint(s.out, "\x1b[?1049h\x1b[H"); err != nil {
		return err
	}
	defer func() { _, _ = fmt.Fprint(s.out, "\x1b[?1049l") }()
	color := newTint()
	tick := time.NewTicker(interval)
	defer tick.Stop()
	var before topView
	for {
		v, err := readTop(ctx, st)
		switch {
		case ctx.Err() != nil:
			return nil
		case err != nil && before.Overview.At.IsZero():
			return err // no poll has succeeded yet
		case err != nil:
			err = s.draw([]string{color.bad("query failed, retrying: ") + err.Error()})
		default:
			err = s.draw(v.frame(color, before))
			before = v
		}
		if err != nil {
			return err
		}
		select {
		case <-ctx.Done():
			return nil
		case <-tick.C:
		}
	}
}

// keys calls quit on q or Ctrl-C, if the input is a terminal. It returns a function that restores
// the terminal.
func (e *env) keys(quit func()) (restore func()) {
	f, ok := e.In.(*os.File)
	if !ok || !term.IsTerminal(int(f.Fd())) {
		return func() {}
	}
	old, err := term.MakeRaw(int(f.Fd()))
	if err != nil {
		return func() {}
	}
	go func() { // runs until the program exits, because a terminal read cannot be cancelled
		key := make([]byte, 1)
		for {
			if _, err := f.Read(key); err != nil || key[0] == 'q' || key[0] == 3 {
				quit()
				return
			}
		}
	}()
	return func() { _ = term.Restore(int(f.Fd()), old) }
}

// topView is the result of one poll.
type topView struct {
	Overview store.Overview    `json:"overview"`
	Contract store.Contract    `json:"contract"`
	Inbox    []store.InboxItem `json:"inbox"`
	// InboxCount also counts blocked runs and questions, as the console does.
	InboxCount int                `json:"inbox_count"`
	Stuck      store.StuckRuns    `json:"stuck"` // one run for each cause
	Workers    []store.WorkerLoad `json:"workers"`
	Fleet      []store.Session    `json:"fleet"`
	Running    []store.RunView    `json:"running"` // the newest
}

func readTop(ctx context.Context, st ledger) (v topView, err error) {
	if v.Overview, err = st.BrowseOverview(ctx); err != nil {
		return v, err
	}
	if v.Contract, err = st.Contract(ctx); err != nil {
		return v, err
	}
	if v.Inbox, err = st.BrowseInbox(ctx, false); err != nil {
		return v, err
	}
	if v.InboxCount, err = st.CountInbox(ctx); err != nil {
		return v, err
	}
	if v.Stuck, err = st.StuckRuns(ctx, store.StuckQuery{Limit: 1}); err != nil {
		return v, err
	}
	if v.Workers, err = st.WorkerLoads(ctx); err != nil {
		return v, err
	}
	if v.Fleet, err = st.FleetSessions(ctx); err != nil {
		return v, err
	}
	page, err := st.BrowseRuns(ctx, store.RunQuery{Status: string(protocol.RunRunning), Limit: 10})
	v.Running = page.Runs
	return v, err
}

// gate returns the gate's state and its reason.
func (v topView) gate() string {
	if v.Contract.Difference != "" {
		return "closed automatically: " + v.Contract.Difference
	}
	return strings.Join(nonempty(v.Contract.State, v.Contract.Reason), ": ")
}

// rows returns one row for each figure.
func (v topView) rows() [][]string {
	o := v.Overview
	rows := [][]string{
		{"gate", v.gate()},
		{"need a person", strconv.Itoa(v.InboxCount)},
		{"runs queued", counted(o.Queued)},
		{"oldest queued", o.OldestQueued.Truncate(time.Second).String()},
		{"runs due later", counted(o.Later)},
		{"runs parked", counted(o.Parked)},
		{"leases held", counted(o.Leases)},
		{"leases expired", counted(o.Expired)},
		{"operations prepared", counted(o.Prepared)},
		{"operations dispatching", counted(o.Dispatching)},
		{"operations unknown", counted(o.Unknown)},
		{"oldest unknown", o.OldestUnknown.Truncate(time.Second).String()},
	}
	for _, f := range v.Fleet {
		rows = append(rows, []string{"connected " + f.Role, fmt.Sprintf("%d from %s", f.Connections, f.Address)})
	}
	for _, g := range v.Stuck.Groups {
		rows = append(rows, []string{"stuck " + string(g.Cause), strconv.Itoa(g.Count)})
	}
	return rows
}

func counted(n int64) string {
	if n >= store.MaxCounted {
		return strconv.Itoa(store.MaxCounted) + "+"
	}
	return strconv.FormatInt(n, 10)
}

// frame renders the screen, with the inbox first.
func (v topView) frame(c tint, before topView) []string {
	o := v.Overview
	gate := v.gate()
	if gate == "open" {
		gate = c.good(gate)
	} else {
		gate = c.bad(gate)
	}
	lines := []string{
		c.bold("leasehold") + c.calm("  "+o.At.UTC().Format("15:04:05")+" by the database's clock") + "   gate " + gate +
			"   " + rate(o, before.Overview) + c.calm("   q quits"),
		"",
	}
	needs := c.good("the inbox is empty")
	if v.InboxCount > 0 {
		needs = c.warn(fmt.Sprintf("%d in the inbox", v.InboxCount)) + c.calm("   leasehold operation show ID")
	}
	lines = append(lines, needs)
	for _, i := range v.Inbox[:min(5, len(v.Inbox))] {
		if i.Hold == vocab.HoldFailover {
			i.Waiting = "recovery"
			i.Attention = audit.MayHaveHappened
		}
		note := c.calm(cmp.Or(i.LastResponse, i.Attention))
		if i.UnreadMessages != nil {
			note = c.warn(fmt.Sprintf("%d unread message(s)  ", i.UnreadMessages.Total)) + note
		}
		lines = append(lines, fmt.Sprintf("  %-13s %-14s %s  %s", i.Waiting, i.Tool, i.OperationID, note))
	}
	lines = append(lines, v.stuck(c)...)
	expired, unknown := counted(o.Expired), counted(o.Unknown)
	if o.Expired > 0 {
		expired = c.warn(expired)
	}
	if control.UnknownNeedsAttention(o) {
		unknown = c.warn(unknown)
	}
	lines = append(
		lines, "",
		fmt.Sprintf("%s  %s queued%s  %s later  %s parked  %s executing  %s with an expired lease", c.bold("runs      "), counted(o.Queued),
			oldestOf(o.Queued, o.OldestQueued), counted(o.Later), counted(o.Parked), counted(o.Leases), expired),
		fmt.Sprintf("%s  %s prepared%s  %s dispatching  %s unknown or in progress%s", c.bold("operations"), counted(o.Prepared),
			oldestOf(o.Prepared, o.OldestPrepared), counted(o.Dispatching), unknown, oldestOf(o.Unknown, o.OldestUnknown)),
	)
	lines = append(lines, v.tools(c)...)
	lines = append(lines, v.processes(c)...)
	if len(v.Running) > 0 {
		lines = append(lines, "", c.calm("newest running"))
	}
	for _, r := range v.Running {
		lines = append(lines, fmt.Sprintf("  %s %9s  %s", padRight(30, string(r.TaskID)), durationOf(r), textfmt.Escape(activityOf(r), "")))
	}
	return lines
}

// stuck has a line for each cause, with the run that has been stuck longest.
func (v topView) stuck(c tint) (lines []string) {
	if len(v.Stuck.Groups) > 0 {
		lines = append(lines, "", c.warn("stuck")+c.calm("   leasehold run list --stuck"))
	}
	for _, g := range v.Stuck.Groups {
		// An error message can contain NUL, which the screen takes for colorMark.
		example := textfmt.Escape(string(g.Runs[0].TaskID)+": "+activityOf(g.Runs[0]), "")
		lines = append(lines, fmt.Sprintf("  %-13s %5d  %s", causes.Title(g.Cause), g.Count, example))
	}
	return lines
}

func (v topView) tools(c tint) (lines []string) {
	names := slices.Sorted(maps.Keys(v.Overview.ByTool))
	if len(names) > 0 {
		lines = append(lines, "", c.calm(fmt.Sprintf("  %-20s %10s %10s %14s", "tool", "prepared", "unknown", "need review")))
	}
	for _, name := range names {
		t := v.Overview.ByTool[name]
		lines = append(lines, fmt.Sprintf("  %-20s %10s %10s %14s", name, counted(t.Prepared), counted(t.Unknown), counted(t.NeedsPerson)))
	}
	return lines
}

func (v topView) processes(c tint) []string {
	lines := []string{"", c.calm(fmt.Sprintf("  %-12s %-30s %12s %8s", "connected", "from", "connections", "busy"))}
	for _, f := range v.Fleet {
		lines = append(lines, fmt.Sprintf("  %-12s %-30s %12d %8d", f.Role, f.Address, f.Connections, f.Busy))
	}
	for _, w := range v.Workers {
		line := fmt.Sprintf("  %-12s %-30s %12d leases", "worker", w.Worker, w.Leases)
		if w.Expired > 0 {
			line += c.warn(fmt.Sprintf(", %d expired", w.Expired))
		}
		lines = append(lines, line)
	}
	return lines
}

// rate formats the writes per second since the previous poll.
func rate(now, before store.Overview) string {
	d := now.At.Sub(before.At).Seconds()
	if before.At.IsZero() || d <= 0 {
		return ""
	}
	return fmt.Sprintf("%.1f writes/s", float64(max(0, now.Writes-before.Writes))/d)
}

func oldestOf(n int64, age time.Duration) string {
	if n == 0 {
		return ""
	}
	return fmt.Sprintf(" (oldest %s)", age.Truncate(time.Second))
}
