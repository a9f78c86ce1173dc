package main

import (
	"context"
	"fmt"

	"github.com/google/uuid"
	"github.com/jackc/pgx/v5"

	"github.com/leasehold/leasehold/pkg/protocol"
	"github.com/leasehold/leasehold/pkg/store"
)

// These are the store's statements, called directly with pgx. Comparing them with the store shows
// the overhead of its Go code.

const rawCommitSQL = `SELECT leasehold.commit_steps(
  $1, $2, $3, $4, $5, $6, $7, $8, $9, $10, $11, $12, $13, $14, $15, $16, $17)`

const rawStepSQL = `SELECT leasehold.commit_step($1, $2, $3, $4, $5, $6, $7, $8, $9)`

// leaseTTLms outlasts an experiment, so that a side keeps its leases between turns even on a slow
// machine.
const leaseTTLms = 1_800_000

// rawStep writes one step of a held run in a single call. It does not extend the lease, like most
// writes of a worker that writes more than once per half heartbeat.
func rawStep(ctx context.Context, conn *pgx.Conn, run *heldRun) error {
	var written bool
	err := conn.QueryRow(ctx, rawStepSQL, uuid.UUID(run.lease.RunID), run.owner, int64(run.lease.Epoch), int64(run.revision),
		uuid.UUID(protocol.NewCallID()), "step", run.nextStep(), []byte(payload256), nil).Scan(&written)
	if err == nil && !written {
		err = fmt.Errorf("raw step of run %s was not written", run.lease.RunID)
	}
	run.revision++
	return err
}

// rawCommit writes one step of each held run in one call, and advances their revisions.
func rawCommit(ctx context.Context, conn *pgx.Conn, runs []*heldRun, operation bool) error {
	n := len(runs)
	var (
		ids      = make([]uuid.UUID, n)
		owners   = make([]string, n)
		epochs   = make([]int64, n)
		expected = make([]int64, n)
		calls    = make([]uuid.UUID, n)
		kinds    = make([]string, n)
		steps    = make([]*string, n)
		payloads = make([][]byte, n)
		ttls     = make([]*int64, n)

		item                           = []int32{}
		opID, opStep, opTool, opDigest = []string{}, []string{}, []string{}, []string{}
		opBody, opCapabilities         = [][]byte{}, [][]byte{}
		opHold                         = []*string{}
	)
	for i, r := range runs {
		step := r.nextStep()
		ids[i], owners[i], epochs[i] = uuid.UUID(r.lease.RunID), r.owner, int64(r.lease.Epoch)
		expected[i], calls[i], kinds[i] = int64(r.revision), uuid.UUID(protocol.NewCallID()), "step"
		steps[i], payloads[i] = &step, payload256
		if operation {
			kinds[i] = "plan"
			op := echoOperation(r.lease.RunID, protocol.StepID(step))
			item = append(item, int32(i+1))
			opID, opStep = append(opID, string(op.ID)), append(opStep, step)
			opTool, opDigest = append(opTool, op.Tool), append(opDigest, op.Digest)
			opBody, opCapabilities = append(opBody, op.Body), append(opCapabilities, op.Capabilities)
			opHold = append(opHold, nil)
		}
	}
	var written bool
	err := conn.QueryRow(ctx, rawCommitSQL, ids, owners, epochs, expected, calls, kinds, steps, payloads, ttls,
		item, opID, opStep, opTool, opDigest, opBody, opCapabilities, opHold).Scan(&written)
	if err != nil {
		return err
	}
	if !written {
		return fmt.Errorf("raw steps of %d runs were not written", n)
	}
	for _, r := range runs {
		r.revision++
	}
	return nil
}

const rawRenewSQL = `SELECT item, outcome, lock_wait_us FROM leasehold.renew_leases($1, $2, $3, $4, $5)`

func rawRenew(ctx context.Context, conn *pgx.Conn, runs []*heldRun) error {
	n := len(runs)
	ids, owners, epochs := make([]uuid.UUID, n), make([]string, n), make([]int64, n)
	for i, r := range runs {
		ids[i], owners[i], epochs[i] = uuid.UUID(r.lease.RunID), r.owner, int64(r.lease.Epoch)
	}
	rows, err := conn.Query(ctx, rawRenewSQL, ids, owners, epochs, leaseTTLms, 0)
	if err != nil {
		return err
	}
	var (
		at      int32
		outcome string
		wait    int64
	)
	_, err = pgx.ForEachRow(rows, []any{&at, &outcome, &wait}, func() error {
		if outcome != "ok" {
			return fmt.Errorf("raw renewal of run %s: %s", ids[at-1], outcome)
		}
		return nil
	})
	return err
}

// storeStep makes the same write through the store.
func storeStep(ctx context.Context, st *store.Store, r *heldRun, operation bool) (store.WriteResult, error) {
	step := protocol.StepID(r.nextStep())
	w := store.Write{
		Lease: r.lease, Expected: r.revision, Call: protocol.NewCallID(), Kind: store.WriteStep, StepID: step,
		Payload: payload256, TTL: leaseTTL, KeepExpiry: true,
	}
	if operation {
		w.Kind = store.WritePlan
		w.Operations = []store.NewOperation{echoOperation(r.lease.RunID, step)}
	}
	got := st.Commit(ctx, w)
	if got.Err != nil {
		return got, got.Err
	}
	r.revision = got.Revision
	return got, nil
}
