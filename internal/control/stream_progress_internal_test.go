package control

import (
	"bytes"
	"context"
	"testing"
	"testing/synctest"
	"time"

	"github.com/leasehold/leasehold/pkg/protocol"
	"github.com/leasehold/leasehold/pkg/store"
)

func TestCursorKeepsStepMarksAndStaysShort(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		marks []byte
		kept  int
	}{
		"a long run":  {append(bytes.Repeat([]byte{1}, maxStreamedSteps-2), 0, 6), maxStreamedSteps},
		"alternating": {bytes.Repeat([]byte{1, 2}, 1000), maxMarkGroups},
		"too many":    {make([]byte, maxStreamedSteps+1), 0},
	} {
		text := streamCursor{Task: taskChecksum("t"), Steps: c.marks}.String()
		got, err := parseStreamCursor("t", text)
		if (err != nil) != (c.kept == 0) || len(text) > 1000 || !bytes.Equal(got.Steps, c.marks[:c.kept]) {
			t.Errorf("%s: %d marks in %d bytes, %v", name, len(got.Steps), len(text), err)
		}
	}
}

func TestWatcherRereadsTheCauseOfAnUnchangedRunSlowly(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		w := newWatcher(func(context.Context, []subject) ([]watchState, error) { return []watchState{{Status: "running"}}, nil })
		reads := 0
		w.readCauses = func(context.Context, []protocol.RunID) (map[protocol.RunID]store.CauseKind, error) {
			reads++
			return nil, nil
		}
		ctx, stop := context.WithTimeout(t.Context(), 100*causePoll)
		defer stop()
		for range w.follow(ctx, subject{watchProgress, "t"}, time.Time{}) {
		}
		synctest.Wait()
		if reads < 70 || reads > 150 {
			t.Errorf("%d reads in 100 intervals", reads)
		}
	})
}
