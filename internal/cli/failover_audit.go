package cli

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/leasehold/leasehold/internal/config"
	"github.com/leasehold/leasehold/internal/control"
	"github.com/leasehold/leasehold/pkg/protocol"
	"github.com/leasehold/leasehold/pkg/store"
	"github.com/leasehold/leasehold/pkg/tools"
)

// The verdicts of an audit.
const (
	auditOrphan      = "orphan"      // the effect exists, but the ledger has no such operation
	auditUnrecorded  = "unrecorded"  // the effect exists, but the ledger does not record it
	auditHappened    = "happened"    // the operation is held, and its effect exists
	auditCompare     = "compare"     // an effect has the operation's id, but may be that of another request
	auditNotListed   = "not listed"  // the operation is held, and its effect is not listed
	auditUnauditable = "unauditable" // the tool cannot list, at least with this configuration
)

// difference is a disagreement between the ledger and a remote service.
type difference struct {
	Tool      string               `json:"tool"`
	Verdict   string               `json:"verdict"`
	Operation protocol.OperationID `json:"operation_id,omitempty"`
	Status    string               `json:"status,omitempty"` // in the ledger
	RemoteID  string               `json:"remote_id,omitempty"`
	At        string               `json:"at,omitempty"` // by the remote clock
	Detail    string               `json:"detail,omitempty"`
	Task      protocol.TaskID      `json:"task_id,omitempty"` // the root of its family, if that has survived
	// Apply is what --apply does, or has done.
	Apply []string `json:"apply,omitempty"`

	effect    *tools.Effect // nil unless the remote service lists it
	accounted bool          // another operation has recorded the effect
}

func (e *env) failoverAudit() *cobra.Command {
	var since time.Duration
	var apply bool
	cmd := &cobra.Command{
		Use: "audit", Short: "Compare remote services' records with recorded operations", Example: `  leasehold failover audit --since 1h
  leasehold failover audit --since 1h --apply --reason "restored from the backup"`,
		Args: noArgs,
		Long: `Compare remote services' records with recorded operations after a restore or a
failover with data loss. It needs the tools' credentials. Without --apply it is
a dry run.

  orphan       executed remotely, but missing from the database
  unrecorded   executed remotely, but not recorded as succeeded
  happened     held, but already executed remotely
  compare      an effect has this id, but the workflow or model may have used
               it for another request: compare the two
  not listed   held and not found remotely
  unauditable  the tool cannot list operations or is not configured here:
               compare manually

After "leasehold failover acknowledge", --apply does what the last column says:

  record        mark the operation succeeded, with the listed result
  keep          store the effect, and hold its task's calls until an operation
                accounts for it; record it when the same call is made again
  stop repeats  give the effect its once_within intent back

Exits with code 1 if a listing fails.`,
	}
	cmd.RunE = e.withControl(func(ctx context.Context, st *control.Service, _ []string) error {
		if since <= 0 {
			return usageError{errors.New("--since must be positive")}
		}
		if apply && e.reason == "" {
			return usageError{errors.New("--reason must be given with --apply")}
		}
		reg, err := e.remotes()
		if err != nil {
			return err
		}
		if len(reg.Names()) == 0 {
			e.say("no tool is configured, so there is nothing to compare")
		}
		found, failed := audit(ctx, st, reg, time.Now().Add(-since))
		found, err = e.judgeEffects(ctx, st, reg, found, apply)
		failed = errors.Join(failed, err)
		rows := make([][]string, 0, len(found))
		for _, d := range found {
			subject := string(d.Operation)
			if subject == "" {
				subject = "-"
			}
			rows = append(rows, []string{subject, d.Tool, d.Verdict, d.Status, d.RemoteID, d.At, d.Detail, string(d.Task), strings.Join(d.Apply, ", ")})
		}
		err = e.print(found, []string{"operation", "tool", "verdict", "ledger", "remote id", "at", "detail", "task", "apply"}, rows)
		return errors.Join(err, failed, reg.Close())
	})
	cmd.Flags().DurationVar(&since, "since", 24*time.Hour, "how far back to list remote records; must cover the lost period")
	cmd.Flags().BoolVar(&apply, "apply", false, "record what the lists prove; first read the output without it")
	return cmd
}

// remotes builds the configured tools, with their credentials.
func (e *env) remotes() (*tools.Registry, error) {
	cfg, err := e.load("")
	if err != nil {
		return nil, err
	}
	reg, err := config.BuildRegistry(cfg, e.program.Tools, tools.Deps{Logger: slog.New(slog.DiscardHandler)})
	if err != nil {
		return nil, usageError{err}
	}
	return reg, nil
}

// audit compares every tool with the ledger. If some tools fail, it returns their errors together
// with the other tools' results.
func audit(ctx context.Context, st *control.Service, reg *tools.Registry, since time.Time) ([]difference, error) {
	found, failed := unauditable(ctx, st, reg)
	for _, name := range reg.Names() {
		tool, _ := reg.Get(name)
		lister, ok := tool.Adapter.(tools.Lister)
		if !ok {
			continue
		}
		list, err := auditTool(ctx, st, name, lister, since)
		if err != nil {
			failed = errors.Join(failed, fmt.Errorf("tool %s: %w", name, err))
		}
		found = append(found, list...)
	}
	return found, failed
}

// unauditable returns the tools that cannot be listed from here. It includes tools that have open
// operations but are missing from this configuration, which an audit would otherwise silently skip.
func unauditable(ctx context.Context, st *control.Service, reg *tools.Registry) ([]difference, error) {
	used, failed := st.OpenTools(ctx)
	names := append(reg.Names(), used...)
	slices.Sort(names)
	found := []difference{}
	for _, name := range slices.Compact(names) {
		tool, configured := reg.Get(name)
		if _, ok := tool.Adapter.(tools.Lister); ok {
			continue
		}
		held, err := st.HeldSinceFailover(ctx, name)
		failed = errors.Join(failed, err)
		d := difference{Tool: name, Verdict: auditUnauditable, Detail: "has no list"}
		if !configured {
			d.Detail = "is not configured here"
		}
		if len(held) > 0 {
			d.Detail += fmt.Sprintf("; %d of its operations are held", len(held))
		}
		found = append(found, d)
	}
	return found, failed
}

// auditBatch is how many effects are looked up in the ledger at once.
const auditBatch = 500

func auditTool(ctx context.Context, st *control.Service, name string, l tools.Lister, since time.Time) (out []difference, err error) {
	held, err := st.HeldSinceFailover(ctx, name)
	if err != nil {
		return nil, err
	}
	listed := map[protocol.OperationID]bool{}
	var batch []tools.Effect
	flush := func() error {
		list, err := compare(ctx, st, name, batch)
		out, batch = append(out, list...), batch[:0]
		return err
	}
	err = l.List(ctx, name, since, func(e tools.Effect) error {
		listed[e.OperationID] = true
		batch = append(batch, e)
		if len(batch) < auditBatch {
			return nil
		}
		return flush()
	})
	if err := errors.Join(err, flush()); err != nil {
		return out, err
	}
	for _, h := range held {
		if !listed[h.OperationID] {
			out = append(out, difference{
				Tool: name, Verdict: auditNotListed, Operation: h.OperationID, Status: string(h.Status),
				Detail: "planned at " + stamp(h.CreatedAt),
			})
		}
	}
	return out, nil
}

// compare looks up a batch of effects in the ledger.
func compare(ctx context.Context, st *control.Service, name string, batch []tools.Effect) (out []difference, err error) {
	ids := make([]protocol.OperationID, len(batch))
	for i, e := range batch {
		ids[i] = e.OperationID
	}
	entries, err := st.LedgerEntries(ctx, ids)
	if err != nil {
		return nil, err
	}
	known := make(map[protocol.OperationID]store.LedgerEntry, len(entries))
	for _, k := range entries {
		known[k.OperationID] = k
	}
	for _, e := range batch {
		d := difference{Tool: name, Operation: e.OperationID, RemoteID: e.RemoteID, At: stamp(e.At), effect: &e}
		switch k, ok := known[e.OperationID]; {
		case !ok:
			d.Verdict = auditOrphan
		case k.Held:
			d.Verdict, d.Status = auditHappened, string(k.Status)
		case k.Status != protocol.OperationSucceeded:
			d.Verdict, d.Status = auditUnrecorded, string(k.Status)
		default:
			continue
		}
		out = append(out, d)
	}
	return out, nil
}
