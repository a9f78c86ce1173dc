//go:build release

package spec

import "testing"

// This is TestSQLFollowsTheModel for the scenarios with a restore. The database gets no step of the lost period except the
// ticks, which leaves it in the same state as a restore would.
func TestSQLFollowsTheModelThroughARestore(t *testing.T) {
	t.Parallel()
	db, known := openDatabase(t), map[restoreSituation]bool{}
	for _, s := range restoreScenarios() { //nolint:paralleltest // they share the server's clock
		if s.operatorIsAbsent {
			continue // the scenario with an operator has all its behaviours
		}
		t.Run(s.name, func(t *testing.T) {
			behaviours, situations := cover(s, restoreBounds().of(s.scenario), s.situationOf, known)
			for _, moves := range behaviours {
				db.replayRestore(t, s, moves)
			}
			db.checkHealth(t)
			must(db.probe.Exec(t.Context(), `VACUUM`)) // the deleted trials would slow the later ones
			t.Logf("%d situations in %d behaviours", situations, len(behaviours))
		})
	}
}
