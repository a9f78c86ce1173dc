package store

import (
	"context"
	"fmt"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgtype"

	"github.com/leasehold/leasehold/pkg/protocol"
)

const claimOperationsSQL = `SELECT operation_id, revision, run_id, step_id, effect_version, tool_name,
    request_digest, attempts, first_send_at, remote_id, waited_ms, registered_incarnation, registered_epoch,
    request_body, capabilities, lane, lane_head, limited_by, retry_ms
  FROM leasehold.claim_operations($1, $2, $3, $4, $5, $6, $7, $8, $9, $10, $11, $12, $13::text::jsonb, $14, $15, $16, $17)`

const readClaimedSQL = `SELECT operation_id, request_body, capabilities FROM leasehold.read_claimed($1, $2)`

// ClaimOperations claims at most r.Slots[tool] operations of each tool, and 100 in total. Lower
// priority values go first, the tenants of one priority are served round robin, and each tenant's oldest
// operation goes first.
//
// The claim is committed before large bodies are read, so the read holds no lock. After
// ErrOutcomeUnknown, repeat the request with Recover set. Otherwise the claimed operations expire
// unsent and become unknown.
func (s *Store) ClaimOperations(ctx context.Context, r ClaimRequest) ([]ClaimedOperation, error) {
	c := s.claimColumnsOf(ctx, r)
	if len(c.tools) == 0 && !r.Recover {
		return nil, nil
	}
	claim := retried("claim operations", claimOperationsSQL, c.args(r, r.Recover)...)
	claim.RetryArgs, claim.Unconfirmed = c.args(r, true), new(r.Recover)
	rows, err := query(ctx, s, claim, pgx.RowToStructByName[claimRow])
	if err != nil {
		return nil, err
	}
	return s.claimed(ctx, r, rows)
}

func (c *claimColumns) args(r ClaimRequest, repeat bool) []any {
	return []any{
		r.Owner.String(), orEmpty(c.tools), c.slots, r.TTL.Milliseconds(), repeat,
		c.lanes.ends, orEmpty(c.lanes.names), c.lanes.since, c.lanes.last, c.fleetSlots, c.fleetRates, c.fleetBursts, c.senders,
		c.tenantRates, c.tenantBursts, c.lanes.floors, c.lanes.wantFloors,
	}
}

// claimed returns the operations of a committed claim, with their bodies.
func (s *Store) claimed(ctx context.Context, r ClaimRequest, rows []claimRow) ([]ClaimedOperation, error) {
	list := make([]ClaimedOperation, 0, len(rows))
	for _, row := range rows {
		if !row.OperationID.Valid {
			if !row.RetryMS.Valid {
				s.lanes.setFloor(row.ToolName, row.LaneHead.Time)
			} else if r.Limited != nil {
				r.Limited(row.ToolName, ToolLimit(row.LimitedBy.String), millis(row.RetryMS.Int64))
			}
			continue
		}
		if row.Lane.Valid { // a recovered claim has none
			s.lanes.served(row.ToolName, row.Lane.String, row.LaneHead.Time)
		}
		list = append(list, row.operation(r.Owner))
	}
	list, err := s.readBodies(ctx, r.Owner.String(), list)
	if err != nil {
		return nil, fmt.Errorf("claim operations: %w: %w", protocol.ErrOutcomeUnknown, err)
	}
	if len(list) == 0 {
		return nil, nil
	}
	return list, nil
}

// claimColumns holds the array arguments of claim_operations.
type claimColumns struct {
	tools                                 []string
	slots                                 []int32
	lanes                                 laneColumns
	fleetSlots, fleetBursts, tenantBursts []int32
	fleetRates, tenantRates               []float64
	senders                               *string
}

func (s *Store) claimColumnsOf(ctx context.Context, r ClaimRequest) (c claimColumns) {
	for tool, n := range r.Slots {
		if n <= 0 || r.Recover {
			continue
		}
		c.tools, c.slots = append(c.tools, tool), append(c.slots, int32(n))
		s.lanes.appendTo(&c.lanes, tool)
		if len(r.Limits) > 0 {
			l := r.Limits[tool]
			c.fleetSlots, c.fleetBursts = append(c.fleetSlots, int32(l.Slots)), append(c.fleetBursts, l.burst())
			c.fleetRates = append(c.fleetRates, l.PerSecond)
			c.tenantRates, c.tenantBursts = append(c.tenantRates, l.TenantPerSecond), append(c.tenantBursts, l.tenantBurst())
		}
	}
	c.senders = (*s.senders)(ctx, c.tools)
	return c
}

// claimRow is a claimed operation. If OperationID is null, the row instead reports that a fleet-wide limit has held back ToolName.
// If RetryMS is null too, it gives that tool's floor in LaneHead.
type claimRow struct {
	OperationID, StepID, RequestDigest, RemoteID pgtype.Text
	RunID                                        pgtype.UUID
	ToolName                                     string
	Revision, WaitedMS                           pgtype.Int8
	EffectVersion, Attempts                      pgtype.Int4
	FirstSendAt                                  pgtype.Timestamptz
	RegisteredIncarnation, RegisteredEpoch       pgtype.Int8
	// pgx would parse the JSON for a json.RawMessage. It only copies bytes.
	RequestBody, Capabilities []byte

	Lane, LimitedBy pgtype.Text
	LaneHead        pgtype.Timestamptz
	RetryMS         pgtype.Int8
}

func (r *claimRow) operation(owner protocol.Owner) ClaimedOperation {
	return ClaimedOperation{
		Claim: protocol.Claim{OperationID: protocol.OperationID(r.OperationID.String), Owner: owner, Revision: protocol.Revision(r.Revision.Int64)},
		Fence: protocol.Fence{Incarnation: protocol.Incarnation(r.RegisteredIncarnation.Int64), Epoch: protocol.Epoch(r.RegisteredEpoch.Int64)},
		RunID: r.RunID.Bytes, StepID: protocol.StepID(r.StepID.String), EffectVersion: protocol.EffectVersion(r.EffectVersion.Int32),
		Tool: r.ToolName, Digest: r.RequestDigest.String, Body: r.RequestBody, Capabilities: r.Capabilities,
		Attempt: int(r.Attempts.Int32), FirstSentAt: r.FirstSendAt.Time, RemoteID: r.RemoteID.String, Waited: millis(r.WaitedMS.Int64),
	}
}

const preparedToolsSQL = `SELECT leasehold.prepared_tools()`

// PreparedTools returns the tools that have operations waiting for a claim.
func (s *Store) PreparedTools(ctx context.Context) ([]string, error) {
	return query(ctx, s, retried("list tools with prepared operations", preparedToolsSQL), pgx.RowTo[string])
}

// readBodies reads the requests that were too large to come with their claim.
func (s *Store) readBodies(ctx context.Context, owner string, list []ClaimedOperation) ([]ClaimedOperation, error) {
	type body struct {
		ID           string
		Body         []byte
		Capabilities []byte
	}
	var ids []string
	for _, op := range list {
		if op.Body == nil {
			ids = append(ids, string(op.Claim.OperationID))
		}
	}
	if len(ids) == 0 {
		return list, nil
	}
	rows, err := query(ctx, s, retried("read claimed operations", readClaimedSQL, owner, ids), pgx.RowToStructByPos[body])
	if err != nil {
		return nil, err
	}
	byID := make(map[string]body, len(rows))
	for _, b := range rows {
		byID[b.ID] = b
	}
	out := list[:0]
	for _, op := range list {
		if b, ok := byID[string(op.Claim.OperationID)]; ok {
			op.Body, op.Capabilities = b.Body, b.Capabilities
		}
		if op.Body != nil {
			out = append(out, op)
		}
	}
	return out, nil
}
