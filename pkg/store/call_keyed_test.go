package store_test

import (
	"slices"
	"testing"

	"github.com/leasehold/leasehold/internal/db/dbquery"
	"github.com/leasehold/leasehold/internal/testutil/pgtest"
	"github.com/leasehold/leasehold/pkg/protocol"
	"github.com/leasehold/leasehold/pkg/store"
)

func TestKeyedSettingsLastForOneQuery(t *testing.T) {
	t.Parallel()
	db := pgtest.New(t)
	for _, mode := range []string{"cache_statement", "exec"} {
		st, err := store.Open(t.Context(), store.Config{DSN: db.DSN("operator") + "&default_query_exec_mode=" + mode})
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(st.Close)
		for _, keyed := range []bool{true, false} {
			if got, err := st.PlannerSettings(t.Context(), keyed); err != nil || slices.Equal(got, []string{"off", "off"}) != keyed {
				t.Errorf("%s, keyed %t: settings = %v, %v", mode, keyed, got, err)
			}
		}
		if records, err := dbquery.StepRecords[store.JournalEntry](t.Context(), st.Pool(), protocol.RunID{}); err != nil || len(records) != 1 {
			t.Errorf("%s: records = %v, %v", mode, records, err)
		}
		if outputs, err := dbquery.StepOutputs(t.Context(), st.Pool(), make([]dbquery.StepSource, 2), 1); err != nil || len(outputs) != 2 {
			t.Errorf("%s: outputs = %v, %v", mode, outputs, err)
		}
	}
}
