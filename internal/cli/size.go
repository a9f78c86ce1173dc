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
		Short: "Calculate lease timings, process counts and connection counts",
		Long: `Calculate lease timings, process counts and connection counts from your
measurements and targets. The command needs no database. Settings are printed
under their configuration keys.

docs/operations/scaling.md explains how to measure the inputs.`,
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
	f.DurationVar(&l.DatabaseP99, "database-p99", l.DatabaseP99, "99th percentile of commit latency, measured at the worker")
	f.DurationVar(&l.Pause, "pause", l.Pause, "longest pause that a healthy worker must survive")
	f.DurationVar(&l.Takeover, "takeover", l.Takeover, "target time to resume runs after a worker crashes")
	f.IntVar(&l.Missed, "missed", l.Missed, "consecutive failed renewals to tolerate in addition to --pause")
	f.IntVar(&l.Runs, "runs", l.Runs, "concurrently executing runs, excluding waiting runs")
	f.IntVar(&l.Slots, "slots", l.Slots, "concurrent runs per worker (worker.slots)")
	f.Float64Var(&l.Operations, "operations", l.Operations, "peak tool calls per second")
	f.DurationVar(&l.ToolLatency, "tool-latency", l.ToolLatency, "mean duration of a tool call")
	f.DurationVar(&l.ToolTimeout, "tool-timeout", l.ToolTimeout, "longest request timeout of any tool")
	f.IntVar(&l.InFlight, "in-flight", l.InFlight, "maximum concurrent calls per dispatcher")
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
