package contract

import (
	"fmt"
	"strconv"
	"strings"

	"github.com/leasehold/leasehold/pkg/store"
)

// Loss compares a database with what the witness saw acknowledged.
type Loss struct {
	// Verdict is one of the constants below.
	Verdict string `json:"verdict"`
	// Why says what the verdict rests on.
	Why string `json:"why"`
	// Beats is how many acknowledged beats are missing; about two a second are made.
	Beats int64 `json:"beats"`
	// Bytes is how much of the acknowledged log is missing, other databases' included.
	Bytes int64 `json:"bytes"`
}

// The verdicts.
const (
	// LossNone: what was acknowledged is here.
	LossNone = "none"
	// LossPossible: nothing shows that anything is missing, and nothing that it is not.
	LossPossible = "possible"
	// LossCertain: acknowledged commits are missing.
	LossCertain = "certain"
)

// Missing judges what a database lacks of the history that water ends. That it has
// the newest acknowledged beat shows that nothing is missing only if nothing can
// have been acknowledged afterwards and be gone: because a standby had to have it
// first, or because the gate was closed and nothing was under way by then.
func Missing(c store.Contract, water store.Beat) Loss {
	if water.Number == 0 {
		return Loss{Verdict: LossPossible, Why: "no witness has recorded the database's progress"}
	}
	l := Loss{Beats: max(water.Number-c.Beat.Number, 0)}
	here := c.LSN
	if c.Live.Timeline != water.Timeline && c.Replayed != "" {
		here = c.Replayed // what follows is of this server's own making
	}
	// A dump or pg_upgrade starts another system, whose WAL positions are unrelated.
	sameSystem := c.Live.System == water.System
	if sameSystem {
		l.Bytes = max(Position(water.LSN)-Position(here), 0)
	}
	switch {
	case l.Beats > 0 && (!sameSystem || Position(water.LSN) == 0):
		l.Verdict = LossCertain
		l.Why = fmt.Sprintf("heartbeat %d was acknowledged, but this database ends with heartbeat %d", water.Number, c.Beat.Number)
	case l.Beats > 0 || l.Bytes > 0:
		l.Verdict = LossCertain
		l.Why = fmt.Sprintf("heartbeat %d was acknowledged at %s, but this database ends with heartbeat %d at %s",
			water.Number, water.LSN, c.Beat.Number, here)
	case c.Beat.Number == water.Number && c.Beat.Nonce != water.Nonce:
		l.Verdict, l.Why = LossCertain, fmt.Sprintf("heartbeat %d differs from the acknowledged one: the database has diverged", water.Number)
	case water.Lagging:
		l.Verdict = LossPossible
		l.Why = fmt.Sprintf("heartbeat %d is present, but no reconciler has confirmed that it was the last: later ones may be missing", water.Number)
	case c.Drained:
		l.Verdict, l.Why = LossNone, fmt.Sprintf("the gate was closed and drained, and the last acknowledged heartbeat (%d) is present", water.Number)
	case !sameSystem:
		l.Verdict = LossPossible
		l.Why = fmt.Sprintf("the last acknowledged heartbeat (%d) is present, but the gate was not drained before this copy was made: later commits may be missing", water.Number)
	case c.Durability == store.DurabilitySynchronous:
		l.Verdict, l.Why = LossNone, fmt.Sprintf("commits waited for a standby, and the last acknowledged heartbeat (%d) is present", water.Number)
	default:
		l.Verdict = LossPossible
		l.Why = fmt.Sprintf("the last acknowledged heartbeat (%d) is present, but commits did not wait for a standby: later commits may be missing", water.Number)
	}
	return l
}

// Position reads a place in the log, such as 16/B374D848; 0 if it is none.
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
