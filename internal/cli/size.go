package cli

import (
	"errors"
	"fmt"
	"slices"
	"strconv"

	"github.com/spf13/cobra"

	"github.com/leasehold/leasehold/internal/config/sizing"
)

func (e *env) sizeCommand() *cobra.Command {
	l, h := sizing.Default(), sizing.DefaultHistory()
	diskFlags := []string{"runs-per-second", "calls", "payload-bytes", "archive-after", "purge-after", "forget-after"}
	cmd := &cobra.Command{
		Use:   "size",
		Short: "Calculate lease timings, process and connection counts, and disk space",
		Long: `Calculate lease timings, process counts and connection counts from your
measurements and targets. The command needs no database. Settings are printed
under their configuration keys. With --runs-per-second, it also estimates the
disk space of tables and indexes.

docs/operations/scaling.md explains how to measure the inputs.`,
		Example: `  leasehold size --database-p99 40ms --pause 5s --takeover 30s
  leasehold size --runs 20000 --slots 500 --operations 300 --tool-latency 2s -o json
  leasehold size --runs-per-second 2 --archive-after 168h --purge-after 2160h`,
		Args: noArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			p, err := sizing.Compute(l)
			if err != nil {
				return usageError{err}
			}
			if slices.ContainsFunc(diskFlags, cmd.Flags().Changed) {
				if !cmd.Flags().Changed("runs-per-second") {
					return usageError{errors.New("a disk estimate needs --runs-per-second")}
				}
				disk, err := sizing.EstimateDisk(h)
				if err != nil {
					return usageError{err}
				}
				p.Disk = &disk
			}
			e.warnOfManyWorkers(l, p)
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
	f.Float64Var(&h.RunsPerSecond, "runs-per-second", h.RunsPerSecond, "mean rate of new runs, for the disk estimate")
	f.Float64Var(&h.Calls, "calls", h.Calls, "mean number of tool calls per run")
	f.IntVar(&h.PayloadBytes, "payload-bytes", h.PayloadBytes, "mean size of a call's request and response together")
	f.DurationVar(&h.ArchiveAfter, "archive-after", h.ArchiveAfter, "age at which a finished task is archived; 0 means never")
	f.DurationVar(&h.PurgeAfter, "purge-after", h.PurgeAfter, "age at which a finished task is purged; 0 means never")
	f.DurationVar(&h.ForgetAfter, "forget-after", h.ForgetAfter, "time from a task's purge until its record is deleted; 0 means never")
	return cmd
}

func (e *env) warnOfManyWorkers(l sizing.Load, p sizing.Plan) {
	larger, better := l.WithLargerWorkers()
	if fewer, err := sizing.Compute(larger); better && err == nil {
		e.say("warning: %d workers need %d connections, which can take %s of the database's memory. "+
			"If your steps' CPU and memory allow it, use fewer, larger workers: with --slots %d, %d workers need %d connections. See docs/operations/scaling.md",
			p.Workers, p.Connections, decimalBytes(float64(p.SessionMemory)), larger.Slots, fewer.Workers, fewer.Connections)
	}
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
	if d := p.Disk; d != nil {
		rows = append(rows,
			[]string{"live run", decimalBytes(float64(d.LiveRun)), "in all tables and indexes"},
			[]string{"archived run", decimalBytes(float64(d.ArchivedRun)), "in all tables and indexes"},
			[]string{"disk", decimalBytes(d.Bytes), "data with an age limit; excludes WAL and backups"},
			[]string{"disk growth/day", decimalBytes(d.Growth), "data without an age limit"},
		)
	}
	rows = append(rows, []string{"session memory", decimalBytes(float64(p.SessionMemory)), "of all connections on the database server, beside shared_buffers"})
	return e.print(p, []string{"what", "value", "why"}, rows)
}

// decimalBytes formats a size with a decimal unit, such as "13.7 kB".
func decimalBytes(n float64) string {
	text := fmt.Sprintf("%.0f B", n)
	for _, unit := range []string{"kB", "MB", "GB", "TB", "PB"} {
		n /= 1000
		if n >= 1 {
			text = fmt.Sprintf("%.1f %s", n, unit)
		}
	}
	return text
}
