package control

import (
	"bytes"
	"context"
	"encoding/base64"
	"encoding/binary"
	"errors"
	"slices"
	"time"

	"github.com/leasehold/leasehold/internal/db/dbquery"
	"github.com/leasehold/leasehold/pkg/store"
)

// When a call or a sleep ends, nothing is written to the run's journal, so step and cause events cannot be read from
// the journal. Instead, the cursor records the statuses that the reader was last sent, and each poll sends those that
// have changed.

const (
	// maxStreamedSteps is the number of a run's steps that have events.
	maxStreamedSteps = 10_000
	// maxMarkGroups keeps a cursor short. The steps that it leaves out are reported again after a resumption.
	maxMarkGroups = 100
	// stepsPauseFactor is the pause after a read of the steps, as a multiple of its duration. Each
	// read covers the whole journal, so a long run is read less often.
	stepsPauseFactor = 10
)

// stepMarks has a byte for each step of a run: 1 plus the index of its status in store.StepStatuses,
// or 0 if none was sent. Its text form is run-length encoded.
type stepMarks []byte

func (m stepMarks) MarshalText() ([]byte, error) {
	var groups []byte
	for i := 0; i < maxMarkGroups && len(m) > 0; i++ {
		n := 1
		for n < len(m) && m[n] == m[0] {
			n++
		}
		groups = binary.BigEndian.AppendUint16(append(groups, m[0]), uint16(n))
		m = m[n:]
	}
	return base64.RawURLEncoding.AppendEncode(nil, groups), nil
}

func (m *stepMarks) UnmarshalText(text []byte) error {
	groups, err := base64.RawURLEncoding.AppendDecode(nil, text)
	for group := range slices.Chunk(groups, 3) {
		if len(group) < 3 || len(*m)+int(binary.BigEndian.Uint16(group[1:])) > maxStreamedSteps {
			return errors.New("invalid step marks")
		}
		*m = append(*m, bytes.Repeat(group[:1], int(binary.BigEndian.Uint16(group[1:])))...)
	}
	return err
}

func (st *Stream) stepsAreDue() bool {
	changed := st.stepsSeen.Run != st.seen.Run || st.stepsSeen.Progress != st.seen.Progress
	return st.kind == watchProgress && changed && !time.Now().Before(st.stepsPause)
}

// addSteps adds an event for each step whose status is new to the reader.
func (st *Stream) addSteps(ctx context.Context, run runRecord) error {
	if st.kind != watchProgress || run.More || st.at.Ended || !run.Finished && !st.stepsAreDue() {
		return nil
	}
	began := time.Now()
	records, err := dbquery.StepRecords[store.JournalEntry](ctx, st.service.store.Pool(), st.at.Run)
	if err != nil {
		return err
	}
	steps := buildSteps(store.RunView{RunID: st.at.Run, Workflow: st.seen.Workflow}, records)
	st.stepsSeen, st.stepsPause = st.seen, time.Now().Add(stepsPauseFactor*time.Since(began))
	// Change a copy of the marks, because a failed poll restores the old cursor, which shares the slice.
	marks := make(stepMarks, min(len(steps), maxStreamedSteps))
	copy(marks, st.at.Steps)
	st.at.Steps = marks
	for i, s := range steps[:len(marks)] {
		if mark := byte(slices.Index(store.StepStatuses(), s.Status) + 1); s.StepID != "" && mark != marks[i] {
			marks[i] = mark
			st.emit(store.TaskEvent{Type: "step", StepID: s.StepID, Step: &store.StepState{Kind: s.Kind, Status: s.Status}})
		}
	}
	return nil
}

// addCause adds an event if the watcher has found another cause than the reader knows.
func (st *Stream) addCause(u update) {
	if u.cause != nil && *u.cause != st.at.Cause && u.Run == st.at.Run && !st.at.Ended {
		st.at.Cause = *u.cause
		st.emit(store.TaskEvent{Type: "cause", Cause: *u.cause})
	}
}
