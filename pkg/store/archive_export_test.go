//go:build ci

package store_test

import (
	"crypto/sha256"
	"encoding/hex"
	"encoding/json"
	"slices"
	"testing"
	"time"

	"github.com/leasehold/leasehold/pkg/protocol"
	"github.com/leasehold/leasehold/pkg/store"
)

// The export must contain every row of every archived task exactly once, with the hash that the row
// contributes to the task's digest.
func TestArchiveExportHasEveryRowOnce(t *testing.T) {
	t.Parallel()
	b := setup(t)
	b.scene()
	b.settled()
	b.age("100 hours")
	moved := b.archive(afterAnHour)
	if moved.Tasks < 6 {
		t.Fatalf("moved %+v", moved)
	}
	if early, err := b.operator.ArchiveEntries(b.ctx, store.ArchivedTask{}, time.Hour, 10); err != nil || len(early) != 0 {
		t.Errorf("archived a moment ago, and not left for later: %v, %v", early, err)
	}
	var (
		after store.ArchivedTask
		ids   []protocol.TaskID
		got   []string
		kinds = map[string]bool{}
	)
	for {
		page, err := b.operator.ArchiveEntries(b.ctx, after, 0, 3)
		if err != nil || len(page) > 3 {
			t.Fatalf("a page of %d: %v", len(page), err)
		}
		if len(page) == 0 {
			break
		}
		for _, task := range page {
			after, ids = task, append(ids, task.TaskID)
			rows, err := b.operator.ArchivedRows(b.ctx, task.TaskID)
			if err != nil || len(rows) == 0 {
				t.Fatalf("task %s has %d rows: %v", task.TaskID, len(rows), err)
			}
			for _, row := range rows {
				kinds[row.Kind] = true
				got = append(got, row.SHA256)
				var columns map[string]any
				if err := json.Unmarshal(row.Content, &columns); err != nil || columns["run_id"] == nil && columns["operation_id"] == nil {
					t.Errorf("a %s is %s: %v", row.Kind, row.Content, err)
				}
			}
		}
	}
	var want []string
	for _, line := range b.history(false, true) {
		sum := sha256.Sum256([]byte(line))
		want = append(want, hex.EncodeToString(sum[:]))
	}
	slices.Sort(got)
	slices.Sort(want)
	if !slices.Equal(got, want) || int64(len(got)) != moved.Entries {
		t.Errorf("%d rows are exported, %d are there, %d were moved", len(got), len(want), moved.Entries)
	}
	for _, kind := range []string{"run", "step", "term", "operation", "event"} {
		if !kinds[kind] {
			t.Errorf("no %s was exported, and the test says little: %v", kind, kinds)
		}
	}
	found, err := b.operator.FindArchivedTasks(b.ctx, append(ids, "missing"))
	if err != nil || len(found) != len(ids) || len(ids) != moved.Tasks {
		t.Errorf("%d of %d are found: %v", len(found), moved.Tasks, err)
	}
}
