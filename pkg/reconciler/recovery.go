package reconciler

import (
	"context"
	"encoding/json"
	"sync/atomic"
	"time"

	"github.com/leasehold/leasehold/internal/db/dbconn"
	"github.com/leasehold/leasehold/internal/db/dbquery"
	"github.com/leasehold/leasehold/internal/loops"
	"github.com/leasehold/leasehold/internal/tool/resultuse"
	"github.com/leasehold/leasehold/internal/tool/toolcall"
	"github.com/leasehold/leasehold/pkg/backoff"
	"github.com/leasehold/leasehold/pkg/internal/sending"
	"github.com/leasehold/leasehold/pkg/protocol"
	"github.com/leasehold/leasehold/pkg/store"
	"github.com/leasehold/leasehold/pkg/tools"
	"github.com/leasehold/leasehold/pkg/tracing"
)

// recovery is a reconciler's work after a restore or a failover that lost commits. A task may then repeat a tool call
// that already took effect in the lost history. The database therefore holds calls with effects, and recovery looks
// each one up at its tool before it is sent. The database decides what the lookup's outcome means.
//
// recovery also calls the SQL function advance_recovery periodically. That function takes a family out of recovery once
// the family has finished, or an operator has decided all its held calls.
type recovery struct {
	*Reconciler

	// due is set if the last poll of Reconciler.watch found recovery work. While it is false, recovery makes no queries.
	due   atomic.Bool
	woken chan struct{}
	// lookups has slots of its own, so that a large recovery delays no unknown operation.
	lookups *sending.Slots
}

func newRecovery(r *Reconciler) *recovery {
	return &recovery{Reconciler: r, woken: make(chan struct{}, 1), lookups: sending.NewSlots(r.tools, r.cfg.Slots).WithRates(r.tools, nil)}
}

func (r *recovery) db() dbquery.Lookups {
	senders, _ := r.store.(dbquery.SenderDescriber) // only a process that reports its rules has one
	return dbquery.Lookups{Pool: r.store.Pool(), Describer: senders}
}

func (r *recovery) setDue(due bool) {
	r.due.Store(due)
	if due {
		select {
		case r.woken <- struct{}{}:
		default:
		}
	}
}

func (r *recovery) intake(calls *sending.CallGroup) sending.Intake {
	return sending.Intake{
		Slots: r.lookups, Batch: r.cfg.Batch, Poll: r.cfg.Poll, Notified: r.woken, Beat: func() {}, Logger: r.log,
		Claim: func(ctx context.Context, offer map[string]int) (map[string]int, error) {
			if !r.due.Load() {
				return nil, nil
			}
			ctx, stop := context.WithTimeout(context.WithoutCancel(ctx), r.cfg.StoreTimeout)
			defer stop()
			return sending.ClaimGroups(ctx, r.tools, offer, r.db().DueTools, func(ctx context.Context, offer map[string]int) (map[string]int, error) {
				return r.start(ctx, offer, calls)
			})
		},
	}
}

// start reserves lookups, and starts them.
func (r *recovery) start(ctx context.Context, offer map[string]int, calls *sending.CallGroup) (map[string]int, error) {
	deadline := sending.NewDeadline(protocol.Now().Elapsed, r.cfg.ClaimTTL, r.cfg.Margin)
	taken, err := r.db().Take(ctx, offer, r.cfg.ClaimTTL)
	got := map[string]int{}
	for _, l := range taken {
		got[l.Tool]++
		r.lookups.Take(l.Tool)
		calls.Go(func(ctx context.Context) {
			defer r.lookups.Free(l.Tool)
			ctx, stop := context.WithTimeout(ctx, r.cfg.ClaimTTL+r.cfg.StoreTimeout)
			defer stop()
			outcome, err := r.lookUp(ctx, l, deadline)
			if err == nil {
				err = r.record(ctx, l, outcome)
			}
			if err != nil {
				r.log.WarnContext(ctx, "lookup was not stored, and will be repeated", "operation_id", l.OperationID, "error", err)
			}
		})
	}
	return got, err
}

func (r *recovery) lookUp(ctx context.Context, l dbquery.Lookup, deadline sending.Deadline) (dbquery.LookupOutcome, error) {
	call, err := r.db().Read(ctx, l)
	if err != nil || call.Task == "" || call.LacksDataRule {
		return dbquery.LookupOutcome{Kind: string(tools.Unknown)}, err
	}
	reply := r.query(ctx, l, call, deadline)
	for _, id := range call.OtherIDs {
		if reply.Kind != tools.Absent {
			break
		}
		call.RemoteID = ""
		reply = r.query(ctx, dbquery.Lookup{OperationID: id, Tool: l.Tool}, call, deadline)
		if reply.Kind != tools.Absent && reply.Kind != tools.Unknown {
			r.log.InfoContext(ctx, "lookup found another version of a call", "operation_id", id, "tool", l.Tool)
			return dbquery.LookupOutcome{Kind: dbquery.OtherVersion}, nil
		}
	}
	outcome := dbquery.LookupOutcome{Kind: string(reply.Kind), Conclusive: call.SettleLeft <= 0, RemoteID: reply.RemoteID}
	if reply.Kind == tools.Unknown {
		outcome.Evidence = reply.Evidence
		r.log.WarnContext(ctx, "lookup failed", "operation_id", l.OperationID, "tool", l.Tool, "detail", reply.Detail)
	}
	if reply.Kind != tools.Succeeded {
		return outcome, nil
	}
	r.log.InfoContext(ctx, "lookup found a call of the lost history", "operation_id", l.OperationID, "tool", l.Tool)
	if reply.Result == nil {
		reply.Result = json.RawMessage("null")
	}
	readers, err := r.db().Readers(ctx, l)
	if _, unusable := resultuse.Of(readers).Check(reply.Result); unusable == nil && len(reply.Result) <= protocol.MaxValueBytes {
		outcome.Result = reply.Result
	}
	return outcome, err
}

func (r *recovery) query(ctx context.Context, l dbquery.Lookup, call dbquery.HeldCall, deadline sending.Deadline) sending.Verdict {
	request, err := toolcall.LostRequest(l.Tool, l.OperationID, call)
	if err != nil {
		return sending.Verdict{Kind: tools.Unknown, Detail: err.Error()}
	}
	tool, _ := r.tools.Get(l.Tool) // only the registry's tools are reserved
	reply := sending.Query(ctx, r.log, tool, request, deadline)
	r.hooks.Queried(r.tools.Group(l.Tool), string(reply.Kind), reply.Took, tracing.Kept(ctx))
	return reply
}

// record stores an outcome, and wakes the processes that may now have work.
func (r *recovery) record(ctx context.Context, l dbquery.Lookup, outcome dbquery.LookupOutcome) error {
	if err := r.db().Record(ctx, l, outcome); err != nil {
		return err
	}
	channels, names := []string{store.ChannelOperations}, []string{store.ToolHintName(l.Tool)}
	if outcome.Result != nil {
		channels, names = []string{store.ChannelResults, store.ChannelRuns}, []string{store.HintName(l.OperationID), ""}
	}
	_ = dbconn.Notify(ctx, r.db().Pool, channels, names) // they also poll
	return nil
}

// advance passes over the tasks in recovery until ctx ends.
func (r *recovery) advance(ctx context.Context) {
	// Thousands of tasks can stay under recovery for hours, and each pass reads them again. To limit that load, sleep
	// restFactor times as long as each call took.
	const restFactor = 9
	for after, failures := "", 0; ctx.Err() == nil; {
		if after == "" {
			loops.Sleep(ctx, backoff.Spread(r.cfg.SweepEvery))
			if !r.due.Load() {
				continue
			}
		}
		began := time.Now()
		var err error
		after, err = r.db().Advance(ctx, after)
		if err != nil && ctx.Err() == nil {
			failures++
			if loops.ShouldLog(failures) {
				r.log.WarnContext(ctx, "sweep failed", "sweep", "advance recovery", "error", err, "failures", failures)
			}
		}
		loops.Sleep(ctx, min(restFactor*time.Since(began), r.cfg.StoreTimeout))
	}
}
