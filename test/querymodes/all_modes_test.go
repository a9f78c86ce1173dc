//go:build release

package querymodes_test

import "testing"

func TestEveryStatementRunsInTheOtherDocumentedModes(t *testing.T) {
	t.Parallel()
	checkStatements(t, "simple_protocol", "cache_describe")
}
