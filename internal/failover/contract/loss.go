package contract

import (
	"errors"
	"fmt"
	"strconv"
	"strings"

	"github.com/leasehold/leasehold/pkg/store"
)

// Loss describes how far a database is behind the witness.
type Loss struct {
	// Verdict is one of the constants below.
	Verdict string `json:"verdict"`
	// Why explains the verdict.
	Why string `json:"why"`
	// Beats is the number of missing acknowledged heartbeats. There are about two per second.
	Beats int64 `json:"beats"`
	// Bytes is the amount of missing acknowledged WAL, including that of other databases.
	Bytes int64 `json:"bytes"`
}

// Values of [Loss.Verdict].
const (
	// LossNone means that all acknowledged commits are present.
	LossNone = "none"
	// LossPossible means that loss can be neither proved nor ruled out.
	LossPossible = "possible"
	// LossCertain means that acknowledged commits are missing.
	LossCertain = "certain"
)

// Missing compares a database with highWater, the newest acknowledged heartbeat.
//
// Finding that heartbeat rules out loss only if no later commit can be missing. That holds if
// commits waited for a standby, if the provider keeps them all, or if the gate was closed and drained.
func Missing(c store.Contract, highWater store.Beat) Loss {
	if c.MissingBeat > highWater.Number {
		return Loss{
			Verdict: LossCertain, Beats: max(c.MissingBeat-c.Beat.Number, 0),
			Why: fmt.Sprintf("a reconciler has recorded heartbeat %d, which this database lacks", c.MissingBeat),
		}
	}
	if highWater.Number == 0 {
		return Loss{Verdict: LossPossible, Why: "no witness has recorded the database's progress"}
	}
	l := Loss{Beats: max(highWater.Number-c.Beat.Number, 0)}
	here := c.LSN
	if c.Live.Timeline != highWater.Timeline && c.Replayed != "" {
		here = c.Replayed // this server wrote any later WAL itself
	}
	// A dump or pg_upgrade starts another system, whose WAL positions are unrelated.
	sameSystem := c.Live.System == highWater.System
	if sameSystem {
		l.Bytes = max(Position(highWater.LSN)-Position(here), 0)
	}
	switch {
	case l.Beats > 0 && (!sameSystem || Position(highWater.LSN) == 0):
		l.Verdict = LossCertain
		l.Why = fmt.Sprintf("heartbeat %d was acknowledged, but this database ends with heartbeat %d", highWater.Number, c.Beat.Number)
	case l.Beats > 0 || l.Bytes > 0:
		l.Verdict = LossCertain
		l.Why = fmt.Sprintf("heartbeat %d was acknowledged at %s, but this database ends with heartbeat %d at %s",
			highWater.Number, highWater.LSN, c.Beat.Number, here)
	case c.Beat.Number == highWater.Number && c.Beat.Nonce != highWater.Nonce:
		l.Verdict, l.Why = LossCertain, fmt.Sprintf("heartbeat %d differs from the acknowledged one: the database has diverged", highWater.Number)
	case highWater.Lagging:
		l.Verdict = LossPossible
		l.Why = fmt.Sprintf("heartbeat %d is present, but no reconciler has confirmed that it was the last: later ones may be missing", highWater.Number)
	case c.Drained:
		l.Verdict, l.Why = LossNone, fmt.Sprintf("the gate was closed and drained, and the last acknowledged heartbeat (%d) is present", highWater.Number)
	case !sameSystem:
		l.Verdict = LossPossible
		l.Why = fmt.Sprintf("the last acknowledged heartbeat (%d) is present, but the gate was not drained before this copy was made: later commits may be missing", highWater.Number)
	case c.Durability == store.DurabilitySynchronous:
		l.Verdict, l.Why = LossNone, fmt.Sprintf("commits waited for a standby, and the last acknowledged heartbeat (%d) is present", highWater.Number)
	case c.Durability == store.DurabilityPlatform:
		l.Verdict, l.Why = LossNone, fmt.Sprintf("the provider is declared to keep every commit, and the last acknowledged heartbeat (%d) is present", highWater.Number)
	default:
		l.Verdict = LossPossible
		l.Why = fmt.Sprintf("the last acknowledged heartbeat (%d) is present, but commits did not wait for a standby: later commits may be missing", highWater.Number)
	}
	return l
}

// AfterPlannedMove checks an operator's statement that the gate was closed at heartbeat closedAt, and that nothing has run on any
// copy of the database since. It returns the verdict [LossNone], or an error that says what contradicts the statement.
func AfterPlannedMove(c store.Contract, highWater store.Beat, closedAt int64) (Loss, error) {
	witnessed := Missing(c, highWater)
	switch {
	case !c.Drained:
		return Loss{}, errors.New("this database was not copied after a finished `failover close`")
	case c.Beat.Number < closedAt:
		return Loss{}, errors.New("this database is older than that heartbeat")
	case c.Beat.Number > closedAt:
		return Loss{}, errors.New("this database has later heartbeats: a reconciler was running, or the gate was closed again")
	case witnessed.Verdict == LossCertain:
		return Loss{}, errors.New("the witness disagrees: " + witnessed.Why)
	case highWater.Incarnation > c.Incarnation:
		return Loss{}, errors.New("the witness disagrees: another copy has been acknowledged")
	}
	return Loss{Verdict: LossNone, Why: fmt.Sprintf("the gate was closed and drained at heartbeat %d, and an operator states that nothing has run since", closedAt)}, nil
}

// Position parses an LSN such as 16/B374D848. It returns 0 for invalid input.
func Position(lsn string) int64 {
	high, low, ok := strings.Cut(lsn, "/")
	if !ok {
		return 0
	}
	h, errHigh := strconv.ParseUint(high, 16, 32)
	l, errLow := strconv.ParseUint(low, 16, 32)
	if errHigh != nil || errLow != nil {
		return 0
	}
	return int64(h<<32 | l)
}
