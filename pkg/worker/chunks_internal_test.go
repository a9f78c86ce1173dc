package worker

import (
	"context"
	"errors"
	"log/slog"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"
	"unicode/utf8"

	"github.com/leasehold/leasehold/internal/loops"
	"github.com/leasehold/leasehold/pkg/protocol"
	"github.com/leasehold/leasehold/pkg/store"
)

// chunkLog records writes, and reports each third one as failed although it keeps its chunks.
type chunkLog struct {
	Store
	writes int
	chunks []store.Chunk
	ended  []protocol.RunID
}

func (l *chunkLog) WriteChunks(_ context.Context, chunks []store.Chunk, ended []protocol.RunID) ([]protocol.RunID, error) {
	l.writes, l.ended = l.writes+1, append(l.ended, ended...)
	for _, c := range chunks {
		if !slices.ContainsFunc(l.chunks, func(o store.Chunk) bool { return o.Start == c.Start }) {
			l.chunks = append(l.chunks, c)
		}
	}
	if l.writes%3 == 0 {
		return nil, errors.New("the response was lost")
	}
	return []protocol.RunID{{}}, nil
}

func TestChunksAreWholeCharactersAtALimitedRateAndSize(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		log := &chunkLog{}
		w := &chunkWriter{store: log, log: slog.New(slog.DiscardHandler), wake: make(chan struct{}, 1)}
		ctx, stop := context.WithCancel(t.Context())
		var running sync.WaitGroup
		running.Go(func() { w.run(ctx) })
		stream := &textStream{outdated: func() bool { return ctx.Err() != nil }}
		text := "\xff" + strings.Repeat("a€\x00😀", 100)
		began := time.Now()
		for i := range len(text) {
			w.add(stream, text[i:i+1])
			loops.Sleep(ctx, 10*time.Millisecond)
		}
		w.add(stream, strings.Repeat("€", maxStreamBytes))
		loops.Sleep(ctx, time.Second)
		stop()
		running.Wait()

		var got string
		for _, c := range log.chunks {
			if c.Start != len(got) || !utf8.ValidString(c.Text) {
				t.Fatalf("after %d bytes comes %.100q at %d", len(got), c.Text, c.Start)
			}
			got += c.Text
		}
		if !strings.HasPrefix(got, "\ufffd"+text[1:]+"€") || len(got) > maxStreamBytes || len(got) < maxStreamBytes-3 {
			t.Errorf("%d bytes: %.100q", len(got), got)
		}
		if seconds := time.Since(began).Seconds(); float64(log.writes) > 4*seconds+1 || len(log.ended) != 1 {
			t.Errorf("%d writes in %.2f s ended %d stream(s)", log.writes, seconds, len(log.ended))
		}
	})
}
