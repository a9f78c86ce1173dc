package store

import (
	"context"
	"fmt"
	"time"

	"github.com/google/uuid"
	"github.com/jackc/pgx/v5"

	"github.com/leasehold/leasehold/pkg/protocol"
)

// Durability is what a commit must have survived before a claim may be acted on.
type Durability string

// The durabilities.
const (
	// DurabilityAsynchronous: this server's disk. A failover may lose what was
	// acknowledged.
	DurabilityAsynchronous Durability = "asynchronous"
	// DurabilitySynchronous: a synchronous standby, too. While none confirms
	// commits, nothing is claimed.
	DurabilitySynchronous Durability = "synchronous"
)

// Contract is what the database says about itself: which server it is, whether it
// may be written, and how far it has come.
type Contract struct {
	State  string `json:"gate"` // open, no_dispatch or closed, by an operator
	Reason string `json:"gate_reason,omitempty"`
	// Drained: it was closed by [Store.CloseGate], and nothing that was let in before
	// is left. Who has this in its log has everything before it.
	Drained bool `json:"drained,omitempty"`
	// Difference says how this server is not the one that the gate knows; "": it
	// is that one. Nothing is written while there is a difference.
	Difference  string               `json:"difference,omitempty"`
	Incarnation protocol.Incarnation `json:"incarnation"`
	Durability  Durability           `json:"durability"`
	// StandbyTrouble says why a commit may be lost with this server; "": a standby
	// has what is acknowledged. It matters if Durability is synchronous.
	StandbyTrouble string `json:"standby_trouble,omitempty"`
	// Stuck: commits wait for a standby (synchronous_standby_names), and none is
	// there. Whatever Durability asks for, no write returns.
	Stuck bool `json:"stuck,omitempty"`

	Known ServerIdentity `json:"known"` // by the gate
	Live  ServerIdentity `json:"live"`  // this server; Timeline is "" on a standby

	Standby  bool `json:"standby"`   // it replays another server's log
	ReadOnly bool `json:"read_only"` // for this session
	// LSN is how far the log is on disk; Replayed how far it was replayed when the
	// server left recovery. Both "" where they mean nothing.
	LSN      string `json:"lsn,omitempty"`
	Replayed string `json:"replayed,omitempty"`

	Beat    Beat          `json:"beat"`
	BeatAge time.Duration `json:"-"` // by the database's clock
	At      time.Time     `json:"at"`
}

// ServerIdentity tells one life of a server from another.
type ServerIdentity struct {
	System   string    `json:"system_identifier"`
	Timeline string    `json:"timeline,omitempty"`
	Start    time.Time `json:"postmaster_start"`
}

// Beat is one commit of the contract's row. One that was acknowledged is a
// high-water of everything that was acknowledged before it.
type Beat struct {
	Incarnation protocol.Incarnation `json:"incarnation"`
	System      string               `json:"system_identifier"`
	Timeline    string               `json:"timeline"`
	Number      int64                `json:"beat"`
	Nonce       uuid.UUID            `json:"nonce"` // of this beat, random
	LSN         string               `json:"lsn"`
	TopEpoch    protocol.Epoch       `json:"top_epoch"` // of any live lease, as of a moment ago
	At          time.Time            `json:"at"`        // by the database's clock

	// Lagging is set by a witness that skips heartbeats: later ones may have been acknowledged.
	Lagging bool `json:"lagging,omitempty"`
}

// -- name: ContractState
const contractStateSQL = `SELECT state, reason, drained, difference, incarnation, durability, standby, stuck,
    known_system, known_timeline, known_start, system_identifier, timeline, postmaster_start,
    standing_by, read_only, lsn, replayed, beat, nonce, beat_lsn, beat_age_ms, top_epoch, at
  FROM leasehold.contract_state()`

// Contract reads what the database says about itself. It works with the gate
// closed, on a standby, and for every role.
func (s *Store) Contract(ctx context.Context) (Contract, error) {
	rows, err := query(ctx, s, retried("read the database contract", contractStateSQL), scanContract)
	if err != nil {
		return Contract{}, err
	}
	if len(rows) == 0 {
		return Contract{}, fmt.Errorf("read the database contract: %w: the gate has no row", protocol.ErrNotFound)
	}
	s.life.saw(rows[0].Incarnation)
	return rows[0], nil
}

func scanContract(row pgx.CollectableRow) (Contract, error) {
	var (
		c                                                Contract
		difference, standby, timeline, lsn, replayed, at *string
		ageMS                                            int64
	)
	err := row.Scan(&c.State, &c.Reason, &c.Drained, &difference, (*int64)(&c.Incarnation), &c.Durability, &standby, &c.Stuck,
		&c.Known.System, &c.Known.Timeline, &c.Known.Start, &c.Live.System, &timeline, &c.Live.Start,
		&c.Standby, &c.ReadOnly, &lsn, &replayed, &c.Beat.Number, &c.Beat.Nonce, &at, &ageMS,
		(*int64)(&c.Beat.TopEpoch), &c.At)
	c.Difference, c.StandbyTrouble, c.Live.Timeline = deref(difference), deref(standby), deref(timeline)
	c.LSN, c.Replayed, c.Beat.LSN = deref(lsn), deref(replayed), deref(at)
	c.BeatAge = millis(ageMS)
	c.Beat.Incarnation, c.Beat.System, c.Beat.Timeline = c.Incarnation, c.Known.System, c.Known.Timeline
	c.Beat.At = c.At.Add(-c.BeatAge)
	return c, err
}

// -- name: BeatContract
const beatContractSQL = `SELECT incarnation, system_identifier, timeline, beat, nonce, lsn, at, top_epoch
  FROM leasehold.beat_contract($1, $2, $3, $4)`

// Beat commits one beat and returns it once it is acknowledged, under synchronous
// replication by the standby too. proven is the date of the caller's newest
// acknowledged beat; zero if it has none. measure has the highest epoch looked up,
// which reads all live leases. The call is not repeated: a beat whose answer was
// lost proves nothing. The error wraps ErrGateClosed on a server that the gate does
// not know.
func (s *Store) Beat(ctx context.Context, proven time.Time, d Durability, measure bool) (Beat, error) {
	var since *time.Time
	if !proven.IsZero() {
		since = &proven
	}
	rows, err := query(ctx, s, once("beat", beatContractSQL, uuid.New(), since, string(d), measure),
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
	s.life.saw(rows[0].Incarnation)
	return rows[0], nil
}

// Reopening is what came of an attempt to go on after a restart.
type Reopening string

// The answers.
const (
	Reopened         Reopening = "ok"
	ReopenNeedless   Reopening = "same"         // it is the server that the gate knows
	ReopenStandby    Reopening = "standby"      // it replays another server's log
	ReopenPromoted   Reopening = "promoted"     // it is on another timeline
	ReopenOther      Reopening = "other_system" // it has another system identifier
	ReopenSuperseded Reopening = "superseded"   // the ledger has lived on elsewhere
	ReopenBehind     Reopening = "behind"       // it lacks what was acknowledged
)

// -- name: ReopenAfterRestart
const reopenSQL = `SELECT leasehold.reopen_after_restart($1, $2, $3, $4)`

// ReopenAfterRestart lets a server that was only restarted go on. water is the
// newest acknowledged beat that anybody remembers; zero if nobody does. Every
// answer but Reopened and ReopenNeedless leaves the gate as it is.
func (s *Store) ReopenAfterRestart(ctx context.Context, water Beat) (Reopening, error) {
	args := []any{nil, nil, nil, nil}
	if water.Number > 0 {
		args = []any{int64(water.Incarnation), water.LSN, water.Number, water.Nonce}
	}
	return queryRow(ctx, s, retried("reopen after a restart", reopenSQL, args...), pgx.RowTo[Reopening])
}

// -- name: SupersedeGate
const supersedeSQL = `SELECT leasehold.supersede_gate($1)`

// SupersedeGate closes the gate of a database of an earlier life than seen. True:
// it was not closed before.
func (s *Store) SupersedeGate(ctx context.Context, seen protocol.Incarnation) (bool, error) {
	// A connection of its own: the pools refuse that database.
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
		return false, fmt.Errorf("close a superseded gate: %w", name(err))
	}
	return closed, nil
}
