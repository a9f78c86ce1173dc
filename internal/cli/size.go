package cli

import (
	"fmt"
	"strconv"

	"github.com/spf13/cobra"

	"github.com/leasehold/leasehold/internal/sizing"
)

func (e *env) sizeCommand() *cobra.Command {
	l := sizing.Default()
	cmd := &cobra.Command{
		Use:   "size",
		Short: "Compute lease times, numbers of processes and connections",
		Long: `Compute lease times, numbers of processes and connections from what was measured
and what is wanted. Nothing is read or changed. docs/operations/scaling.md says where to find
each number, and how much one database carries.

Times and counts are printed as keys of the configuration, the rest below them.`,
		Example: `  leasehold size --database-p99 40ms --pause 5s --takeover 30s
  leasehold size --runs 20000 --slots 500 --operations 300 --tool-latency 2s -o json`,
		Args: noArgs,
		RunE: func(*cobra.Command, []string) error {
			p, err := sizing.Compute(l)
			if err != nil {
				return usageError{err}
			}
			return e.printPlan(p)
		},
	}
	f := cmd.Flags()
	f.DurationVar(&l.DatabaseP99, "database-p99", l.DatabaseP99, "99th percentile of one protected commit, as a worker sees it")
	f.DurationVar(&l.Pause, "pause", l.Pause, "longest pause of a worker that is not dead")
	f.DurationVar(&l.Takeover, "takeover", l.Takeover, "how soon after a worker's death its runs go on")
	f.IntVar(&l.Missed, "missed", l.Missed, "renewals in a row that may fail beside a pause")
	f.IntVar(&l.Runs, "runs", l.Runs, "runs executed at the same moment, without parked ones")
	f.IntVar(&l.Slots, "slots", l.Slots, "of these, by one worker (worker.slots)")
	f.Float64Var(&l.Operations, "operations", l.Operations, "tool calls that begin each second, at the busiest time")
	f.DurationVar(&l.ToolLatency, "tool-latency", l.ToolLatency, "mean duration of a tool call")
	f.DurationVar(&l.ToolTimeout, "tool-timeout", l.ToolTimeout, "longest request timeout of any tool")
	f.IntVar(&l.InFlight, "in-flight", l.InFlight, "most calls in flight in one dispatcher")
	f.IntVar(&l.Connections, "connections", l.Connections, "connections in each process's pool (database.max_conns)")
	return cmd
}

func (e *env) printPlan(p sizing.Plan) error {
	var rows [][]string
	for _, s := range p.Settings.List() {
		rows = append(rows, []string{s.Key, s.Value.String(), s.Why})
	}
	rows = append(rows,
		[]string{"workers", strconv.Itoa(p.Workers), "one more than the runs need"},
		[]string{"dispatchers", strconv.Itoa(p.Dispatchers), "one more than twice the mean of calls in flight needs"},
		[]string{"reconcilers", strconv.Itoa(p.Reconcilers), "one works, one stands by"},
		[]string{"connections", strconv.Itoa(p.Connections), "over all processes; max_connections must allow them"},
		[]string{"calls in flight", fmt.Sprintf("%.0f", p.InFlight), "mean at the busiest time"},
		[]string{"renewals/s", fmt.Sprintf("%.0f", p.Renewals), "at most: a write renews its lease, too"},
		[]string{"renewal WAL/s", fmt.Sprintf("%.0f B", p.RenewalBytes), "at most"},
	)
	return e.print(p, []string{"what", "value", "why"}, rows)
}
