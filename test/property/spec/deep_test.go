//go:build suite

package spec

import "testing"

// docs/guarantees.md names these bounds.
func TestLedgerKeepsItsPropertiesInDepth(t *testing.T) {
	t.Parallel()
	checkLedger(t, bounds{oneTask: 6, twoTasks: 3})
}
