package control

import (
	"encoding/base64"
	"encoding/json"
	"hash/crc32"

	"github.com/leasehold/leasehold/pkg/protocol"
	"github.com/leasehold/leasehold/pkg/store"
)

// streamCursor is a position in a task's stream. It holds all state of a reader, so any replica can
// resume it.
type streamCursor struct {
	// Task is a checksum of the task's id. Without it, a cursor from another task's stream would be
	// accepted, and its run would be reported as purged.
	Task uint32 `json:"t"`
	// Run is zero at the start of the task.
	Run      protocol.RunID    `json:"r,omitzero"`
	Revision protocol.Revision `json:"v,omitempty"`
	// Draft is zero unless the reader has streamed text that no turn event has completed and no discard event has withdrawn.
	Draft draft `json:"d,omitzero"`
	// Ended is set after the end event of Run.
	Ended bool `json:"x,omitempty"`
	// Steps and Cause are what the reader was last told.
	Steps stepMarks       `json:"s,omitempty"`
	Cause store.CauseKind `json:"c,omitempty"`
}

// draft identifies the attempt of a step whose text is being streamed. Bytes is how much of that text the reader has.
type draft struct {
	Step  protocol.StepID `json:"s"`
	Epoch protocol.Epoch  `json:"e"`
	Bytes uint32          `json:"b"`
}

// StreamAfter returns the position in a task's stream that follows the revision of one of its runs.
func StreamAfter(run store.RunView) string {
	return streamCursor{Task: taskChecksum(run.TaskID), Run: run.RunID, Revision: run.Revision}.String()
}

func taskChecksum(id protocol.TaskID) uint32 { return crc32.ChecksumIEEE([]byte(id)) }

func (c streamCursor) String() string {
	doc, _ := json.Marshal(c) // numbers and strings
	return base64.RawURLEncoding.EncodeToString(doc)
}

func parseStreamCursor(task protocol.TaskID, text string) (c streamCursor, err error) {
	if text == "" {
		return streamCursor{Task: taskChecksum(task)}, nil
	}
	doc, err := base64.RawURLEncoding.DecodeString(text)
	// Refuse out-of-range values here. The database would refuse them at every poll, and the stream would keep retrying.
	valid := err == nil && json.Unmarshal(doc, &c) == nil && c.Task == taskChecksum(task) && c.Revision >= 0 && c.Revision < 1<<62 &&
		c.Draft.Bytes < 1<<30 && (c.Draft == draft{} || protocol.ValidateStepID(c.Draft.Step) == nil)
	return c, require(valid, "cursor", "must be the id of an event of this task")
}
