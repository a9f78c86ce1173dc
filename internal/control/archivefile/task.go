package archivefile

import (
	"bytes"
	"crypto/sha256"
	"encoding/hex"
	"encoding/json"
	"fmt"
	"slices"
	"time"

	"github.com/leasehold/leasehold/pkg/protocol"
)

// Place is a task's position in the export order.
type Place struct {
	ArchivedAt time.Time `json:"archived_at"`
	TaskID     string    `json:"task_id"`
	// RunID is set for a run of a continue-as-new chain that was archived before its task.
	RunID protocol.RunID `json:"run_id,omitzero"`
}

// Task is an archived task with all its rows, or a single archived run if Place.RunID is set. On disk it is one line with the
// fields other than Rows, followed by one line for each row.
type Task struct {
	Place

	// Digest comes from the database. It is the row count and the SHA-256 of the sorted row
	// digests.
	Digest string `json:"digest"`
	Rows   []Row  `json:"-"`
}

// Row is one row of an archive table.
type Row struct {
	Kind   string          `json:"kind"`   // run, step, term, message, operation, event or desk
	SHA256 string          `json:"sha256"` // of the columns that the task's digest version covers
	Row    json.RawMessage `json:"row"`
}

// Check compares a task's rows with its digest.
func (t Task) Check() error {
	digests := make([][]byte, len(t.Rows))
	for i, r := range t.Rows {
		d, err := hex.DecodeString(r.SHA256)
		if err != nil || len(d) != sha256.Size {
			return fmt.Errorf("task %q: row %d has no digest", t.TaskID, i+1)
		}
		digests[i] = d
	}
	slices.SortFunc(digests, bytes.Compare)
	sum := sha256.Sum256(bytes.Join(digests, nil))
	if got := fmt.Sprintf("%d:%x", len(digests), sum); got != t.Digest {
		return fmt.Errorf("task %q: its rows have the digest %s and had %s", t.TaskID, got, t.Digest)
	}
	return nil
}
