package main

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"strconv"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/leasehold/leasehold/pkg/protocol"
	"github.com/leasehold/leasehold/pkg/store"
	"github.com/leasehold/leasehold/pkg/tools"
)

const (
	// leaseTTL outlasts an experiment, so that a side keeps its leases between repetitions.
	leaseTTL  = 30 * time.Minute
	benchFlow = "bench"
	// heldFlow is the workflow of runs whose leases this program holds directly. No worker takes
	// them.
	heldFlow = "held"
	echoTool = "echo"
)

var (
	actor = store.Actor{Name: "bench"}
	// payload256 is a step's result of 256 bytes.
	payload256 = jsonOfSize(256)
	// body200 is a request of 200 bytes, in canonical form.
	body200 = jsonOfSize(200)
	// echoPromises declares an idempotency key and no query.
	echoPromises = tools.Capabilities{Class: tools.ClassIdempotencyKey, RetentionMS: 3_600_000, MaxRequestMS: 5000}
	echoSnapshot = echoPromises.Snapshot()
	bodyDigest   = protocol.Digest(body200)
)

// jsonOfSize is a JSON object of n bytes.
func jsonOfSize(n int) json.RawMessage {
	const around = len(`{"text":""}`)
	return json.RawMessage(`{"text":"` + string(bytes.Repeat([]byte("x"), max(n-around, 0))) + `"}`)
}

func echoOperation(run protocol.RunID, step protocol.StepID) store.NewOperation {
	id, err := protocol.NewOperationID("default", run, step, 1)
	if err != nil {
		panic(err) // the step ids are ours
	}
	return store.NewOperation{
		ID: id, StepID: step, EffectVersion: 1, Tool: echoTool, Digest: bodyDigest, Body: body200,
		Capabilities: echoSnapshot,
	}
}

// heldRun is a run whose lease this program holds; one client writes it at a
// time.
type heldRun struct {
	lease    protocol.Lease
	revision protocol.Revision
	steps    int
}

func (r *heldRun) nextStep() string {
	r.steps++
	return "s" + strconv.Itoa(r.steps)
}

func createOne(ctx context.Context, operator *store.Store, name string, input json.RawMessage) error {
	return createTasks(ctx, operator, store.NewTask{TaskID: protocol.TaskID(name), Workflow: benchFlow, Input: input})
}

func createTasks(ctx context.Context, operator *store.Store, tasks ...store.NewTask) error {
	made, err := operator.CreateTasks(ctx, actor, tasks)
	if err != nil {
		return fmt.Errorf("create tasks: %w", err)
	}
	for _, m := range made {
		if m.Err != nil {
			return m.Err
		}
	}
	return nil
}

// createRuns makes n tasks of a workflow through the product.
func createRuns(ctx context.Context, d *database, workflow string, n int) error {
	operator, err := d.store(ctx, "operator", 4)
	if err != nil {
		return err
	}
	defer operator.Close()
	const batch = 500
	var group errgroup.Group
	group.SetLimit(4)
	first := time.Now().UnixNano()
	for from := 0; from < n; from += batch {
		group.Go(func() error {
			list := make([]store.NewTask, 0, batch)
			for i := from; i < min(from+batch, n); i++ {
				list = append(list, store.NewTask{
					TaskID: protocol.TaskID(fmt.Sprintf("%s-%d-%d", workflow, first, i)), Workflow: workflow,
				})
			}
			return createTasks(ctx, operator, list...)
		})
	}
	return group.Wait()
}

// holdRuns makes n runs and takes their leases.
func holdRuns(ctx context.Context, d *database, n int) ([]*heldRun, error) {
	if err := createRuns(ctx, d, heldFlow, n); err != nil {
		return nil, err
	}
	worker, err := d.store(ctx, "worker", 2)
	if err != nil {
		return nil, err
	}
	defer worker.Close()
	out := make([]*heldRun, 0, n)
	for len(out) < n {
		got, err := worker.AcquireRuns(ctx, acquireRequest(heldFlow, min(100, n-len(out))))
		if err != nil {
			return nil, fmt.Errorf("acquire: %w", err)
		}
		if len(got) == 0 {
			return nil, fmt.Errorf("acquired %d runs of %d", len(out), n)
		}
		for _, a := range got {
			out = append(out, &heldRun{lease: a.Lease, revision: a.Revision})
		}
	}
	return out, nil
}

func acquireRequest(workflow string, n int) store.AcquireRequest {
	owners := make([]protocol.Owner, n)
	for i := range owners {
		owners[i] = protocol.NewOwner()
	}
	return store.AcquireRequest{
		Owners: owners, Workflows: []string{workflow}, Queues: []string{"default"}, TTL: leaseTTL, Worker: "bench",
	}
}

// prepareOperations directly inserts n prepared operations of the echo tool, spread over the given
// live runs. They are numbered from start.
func prepareOperations(ctx context.Context, d *database, runs []*heldRun, start, n int) error {
	ids := make([][16]byte, len(runs))
	for i, r := range runs {
		ids[i] = r.lease.RunID
	}
	return d.behindGuards(ctx, `INSERT INTO leasehold.tool_operations (operation_id, run_id, step_id, effect_version, tool_name,
	    request_digest, request_body, status, capabilities, registered_incarnation, registered_epoch, updated_at)
	  SELECT 'default/' || r.id || '/b' || i || '/1', r.id, 'b' || i, 1, $2, $3, $4, 'prepared', $5, 1, 1, clock_timestamp()
	  FROM generate_series($6::bigint, $6::bigint + $7::bigint - 1) AS g(i)
	  CROSS JOIN LATERAL (SELECT ($1::uuid[])[1 + i % cardinality($1::uuid[])] AS id) r`,
		ids, echoTool, bodyDigest, []byte(body200), []byte(echoSnapshot), start, n)
}
