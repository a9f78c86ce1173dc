//go:build suite

package spec

import "testing"

// docs/guarantees.md names these bounds.
func TestLedgerKeepsItsPropertiesInDepth(t *testing.T) {
	t.Parallel()
	checkLedger(t, bounds{oneTask: 6, twoTasks: 3})
}

func TestRestoreKeepsThePropertiesInDepth(t *testing.T) {
	t.Parallel()
	checkRestore(t, bounds{oneTask: 4, twoTasks: 2})
}
