package store

import (
	"context"
	"fmt"
	"time"

	"github.com/google/uuid"
	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgtype"

	"github.com/leasehold/leasehold/internal/db/dbcall"
	"github.com/leasehold/leasehold/pkg/protocol"
)

// Durability is how far a claim's commit must have been persisted before its operation is sent.
type Durability string

// The durability levels.
const (
	// DurabilityAsynchronous requires only this server's disk. A failover may lose acknowledged
	// commits.
	DurabilityAsynchronous Durability = "asynchronous"
	// DurabilitySynchronous also requires a synchronous standby. Nothing is claimed while no
	// standby confirms commits.
	DurabilitySynchronous Durability = "synchronous"
	// DurabilityPlatform trusts the database's provider to keep every acknowledged commit through its own restarts and
	// failovers. Dispatchers can claim operations only while a reconciler commits heartbeats.
	DurabilityPlatform Durability = "platform"
)

// Contract is the database's report of its identity, its gate and its WAL position.
type Contract struct {
	State  string `json:"gate" enum:"open,no_dispatch,closed"` // open, no_dispatch or closed, as set by an operator
	Reason string `json:"gate_reason,omitempty"`
	// WorkRuns reports that runs can be written and calls sent. After a failover it is false, although the gate was left open.
	WorkRuns bool `json:"work_runs"`
	// Drained reports that the gate is closed, and that all transactions that could write before it closed have ended.
	// If a standby shows Drained, it has replayed all their writes.
	Drained bool `json:"drained,omitempty"`
	// Difference says how this server differs from the one recorded in the gate. It is empty if
	// they match. Nothing is written while they differ.
	Difference  string               `json:"difference,omitempty"`
	Incarnation protocol.Incarnation `json:"incarnation"`
	Durability  Durability           `json:"durability"`
	// StandbyTrouble says why a commit could be lost if this server failed. It is empty if no such problem is found,
	// and always on a standby. It does not matter if Durability is asynchronous.
	StandbyTrouble string `json:"standby_trouble,omitempty"`
	// Stuck reports that commits wait for a standby (synchronous_standby_names) and none is
	// connected. No write returns then, whatever Durability is.
	Stuck bool `json:"stuck,omitempty"`

	Known ServerIdentity `json:"known"` // recorded in the gate
	Live  ServerIdentity `json:"live"`  // this server; Timeline is "" on a standby

	Standby  bool `json:"standby"`   // the server replays another server's WAL
	ReadOnly bool `json:"read_only"` // for this session
	// LSN is the flushed WAL position, and is empty on a standby. Replayed is the last WAL position replayed in
	// recovery, and is empty if the server started without recovery. On a standby, Replayed keeps advancing.
	LSN      string `json:"lsn,omitempty"`
	Replayed string `json:"replayed,omitempty"`

	// Witnessed reports that a witness or a reconciler has recorded a heartbeat of this database, or of the one that it was copied from.
	Witnessed bool `json:"-"`
	// OIDs are those of the database and of the gate's table. They tell the ledgers of one server apart.
	OIDs string `json:"-"`
	// AcceptedAt is when the database was last accepted as it is, which supersedes the heartbeats that reconcilers had recorded.
	AcceptedAt time.Time `json:"-"`
	// MissingBeat is the number of an acknowledged heartbeat that a reconciler has found missing, or zero. Difference is then set.
	MissingBeat int64 `json:"-"`

	Beat    Beat          `json:"beat"`
	BeatAge time.Duration `json:"-"` // by the database's clock
	At      time.Time     `json:"at"`
}

// ServerIdentity distinguishes servers, and the restarts and promotions of one server. Restoring a dump into the server
// that it came from would change none of these values. To make such a restore visible, Contract.Live.System has the suffix
// "-copy" until an operator acknowledges the restore.
type ServerIdentity struct {
	System   string    `json:"system_identifier"`
	Timeline string    `json:"timeline,omitempty"`
	Start    time.Time `json:"postmaster_start"`
}

// Beat is a heartbeat: a small commit that a reconciler makes periodically. A server that has this commit also has all commits
// that were acknowledged before it.
type Beat struct {
	Incarnation protocol.Incarnation `json:"incarnation"`
	System      string               `json:"system_identifier"`
	Timeline    string               `json:"timeline"`
	Number      int64                `json:"beat"`
	Nonce       uuid.UUID            `json:"nonce"` // random for each heartbeat
	LSN         string               `json:"lsn"`
	TopEpoch    protocol.Epoch       `json:"top_epoch"` // the highest epoch of any live lease, measured recently
	At          time.Time            `json:"at"`        // by the database's clock

	// Lagging is set by a witness that stores only some heartbeats. It means that this one may not be the newest that was
	// committed.
	Lagging bool `json:"lagging,omitempty"`
}

const contractStateSQL = `SELECT state, reason, drained, coalesce(difference, '') AS difference, incarnation, durability,
    coalesce(standby, '') AS standby_trouble, stuck, known_system, known_timeline, known_start, system_identifier, timeline, postmaster_start,
    standing_by AS standby, read_only, coalesce(lsn, '') AS lsn, coalesce(replayed, '') AS replayed,
    beat AS beat_number, nonce, beat_lsn, beat_age_ms, top_epoch, at, leasehold.is_witnessed() AS witnessed,
    oids, accepted_at, missing_beat
  FROM leasehold.contract_state()`

// Contract reads the database's state. It works for every role, on a standby, and while the gate is
// closed.
func (s *Store) Contract(ctx context.Context) (Contract, error) {
	rows, err := query(ctx, s, retried("read the database contract", contractStateSQL), scanContract)
	if err != nil {
		return Contract{}, err
	}
	if len(rows) == 0 {
		return Contract{}, fmt.Errorf("read the database contract: %w: the gate has no row", protocol.ErrNotFound)
	}
	s.incarnations.observe(rows[0].Incarnation)
	if rows[0].ReadOnly {
		s.replaceReadOnlySessions()
	}
	return rows[0], nil
}

func scanContract(row pgx.CollectableRow) (Contract, error) {
	v, err := pgx.RowToStructByNameLax[struct {
		Contract
		KnownSystem, KnownTimeline, SystemIdentifier string
		KnownStart, PostmasterStart                  time.Time
		Timeline, BeatLSN                            pgtype.Text
		BeatNumber                                   int64
		BeatAgeMS                                    pgtype.Int8
		Nonce                                        uuid.UUID
		TopEpoch                                     protocol.Epoch
	}](row)
	c := v.Contract
	c.Known = ServerIdentity{System: v.KnownSystem, Timeline: v.KnownTimeline, Start: v.KnownStart}
	c.Live = ServerIdentity{System: v.SystemIdentifier, Timeline: v.Timeline.String, Start: v.PostmasterStart}
	c.BeatAge = millis(v.BeatAgeMS.Int64)
	c.Beat = Beat{
		Incarnation: c.Incarnation, System: c.Known.System, Timeline: c.Known.Timeline,
		Number: v.BeatNumber, Nonce: v.Nonce, LSN: v.BeatLSN.String, TopEpoch: v.TopEpoch, At: c.At.Add(-c.BeatAge),
	}
	durable := c.Durability == DurabilityAsynchronous || c.StandbyTrouble == ""
	c.WorkRuns = c.State == "open" && c.Difference == "" && durable && !c.Stuck && !c.Standby && !c.ReadOnly
	return c, err
}

const beatContractSQL = `SELECT incarnation, system_identifier, timeline, beat, nonce, lsn, at, top_epoch
  FROM leasehold.beat_contract($1, $2, $3, $4)`

// Beat commits a heartbeat and returns it. Under synchronous replication, it waits for the standby to confirm the
// commit. proven is the At of the newest heartbeat whose commit the caller has seen succeed, or zero. Beat raises the
// database's durability level to d if it is lower. If measure is true, Beat reads all live leases to update TopEpoch.
//
// The call is not retried, because a heartbeat whose reply was lost proves nothing. The error wraps
// ErrGateClosed if the server differs from the one recorded in the gate.
func (s *Store) Beat(ctx context.Context, proven time.Time, d Durability, measure bool) (Beat, error) {
	rows, err := query(ctx, s, once("beat", beatContractSQL, uuid.New(), nullTime(proven), string(d), measure),
		func(row pgx.CollectableRow) (Beat, error) {
			var b Beat
			err := row.Scan((*int64)(&b.Incarnation), &b.System, &b.Timeline, &b.Number, &b.Nonce, &b.LSN, &b.At,
				(*int64)(&b.TopEpoch))
			return b, err
		})
	if err != nil {
		return Beat{}, err
	}
	if len(rows) == 0 {
		return Beat{}, fmt.Errorf("heartbeat: %w: the contract has no row", protocol.ErrNotFound)
	}
	s.incarnations.observe(rows[0].Incarnation)
	return rows[0], nil
}

// Reopening is the outcome of [Store.ReopenAfterRestart].
type Reopening string

// The outcomes of ReopenAfterRestart.
const (
	Reopened         Reopening = "ok"
	ReopenNeedless   Reopening = "same"         // the server matches the gate
	ReopenStandby    Reopening = "standby"      // the server replays another server's WAL
	ReopenPromoted   Reopening = "promoted"     // the server is on another timeline
	ReopenOther      Reopening = "other_system" // the server has another system identifier, or the ledger is a restored dump
	ReopenSuperseded Reopening = "superseded"   // a later incarnation exists on another server
	ReopenBehind     Reopening = "behind"       // the server lacks acknowledged commits
)

const reopenSQL = `SELECT leasehold.reopen_after_restart($1, $2, $3, $4)`

// ReopenAfterRestart resumes writes on a server that was merely restarted. water is the newest acknowledged heartbeat
// that the caller or the witness has seen, or zero. Only the outcome Reopened changes the gate: it records the server's
// new start time. A gate that an operator has closed stays closed.
func (s *Store) ReopenAfterRestart(ctx context.Context, water Beat) (Reopening, error) {
	args := []any{nil, nil, nil, nil}
	if water.Number > 0 {
		args = []any{int64(water.Incarnation), water.LSN, water.Number, water.Nonce}
	}
	return queryRow(ctx, s, retried("reopen after a restart", reopenSQL, args...), pgx.RowTo[Reopening])
}

const supersedeSQL = `SELECT leasehold.supersede_gate($1)`

// SupersedeGate closes the gate of a database whose incarnation is below seen. It reports whether
// this call closed it.
func (s *Store) SupersedeGate(ctx context.Context, seen protocol.Incarnation) (bool, error) {
	// The pools refuse such a database, so use a separate connection.
	conn, err := s.connectUnchecked(ctx)
	if err != nil {
		return false, fmt.Errorf("close a superseded gate: %w", err)
	}
	defer func() {
		ctx, stop := context.WithTimeout(context.WithoutCancel(ctx), time.Second)
		defer stop()
		_ = conn.Close(ctx)
	}()
	var closed bool
	if err := conn.QueryRow(ctx, supersedeSQL, int64(seen)).Scan(&closed); err != nil {
		return false, fmt.Errorf("close a superseded gate: %w", dbcall.ProtocolError(err))
	}
	return closed, nil
}
