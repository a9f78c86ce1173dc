package worker

import (
	"bytes"
	"context"
	"log/slog"
	"slices"
	"strings"
	"sync"
	"time"
	"unicode/utf8"

	"github.com/leasehold/leasehold/internal/loops"
	"github.com/leasehold/leasehold/pkg/internal/batch"
	"github.com/leasehold/leasehold/pkg/protocol"
	"github.com/leasehold/leasehold/pkg/store"
)

const (
	// chunkInterval is the pause between two writes of chunks.
	chunkInterval = 250 * time.Millisecond
	// maxStreamBytes is how much of one reply is streamed. The table run_chunks has the same limit.
	maxStreamBytes = 256 << 10
	// newestProgressBytes is how much of the newest progress each write stores, once a step has exceeded maxStreamBytes.
	newestProgressBytes = 4 << 10
	// lastChunkTimeout limits the write that deletes chunks at shutdown.
	lastChunkTimeout = time.Second
)

// chunkWriter stores the streamed text of all sessions, in one write for each chunkInterval. No step
// waits for it, and it uses one connection at most.
type chunkWriter struct {
	store Store
	log   *slog.Logger
	wake  chan struct{}

	mu sync.Mutex // guards streams and their fields
	// streams have had text, and may have stored chunks.
	streams []*textStream
}

// textStream is the text of one model call, or the progress of local steps.
type textStream struct {
	// next is the chunk to store. A failed write repeats it unchanged, because it may have been stored.
	next store.Chunk
	// pending follows next, and may end inside a character.
	pending []byte
	// outdated reports that the step's result is stored or its session has ended.
	outdated   func() bool
	listed     bool
	stopped    bool
	isProgress bool
	// overflowed is set when the progress has exceeded maxStreamBytes.
	overflowed bool
}

// openText implements stepctx.TextStreamOpener.
func (e *execution) openText(step protocol.StepID) (write func(string), stop func()) {
	w := e.session.Load().worker.chunks
	w.mu.Lock()
	defer w.mu.Unlock()
	if !e.startStream(step) {
		return nil, func() {}
	}
	t := e.stream
	return func(piece string) { w.add(t, piece) }, func() { e.EndProgress(step) }
}

// ShowProgress passes on the text of workflow.Progress. Steps that run together share the stream of the first.
func (e *execution) ShowProgress(step protocol.StepID, text string) {
	w := e.session.Load().worker.chunks
	w.mu.Lock()
	if e.startStream(step) {
		e.stream.isProgress = true
	}
	t := e.stream
	w.mu.Unlock()
	if t != nil && t.isProgress {
		w.add(t, text)
	}
}

// EndProgress stops the stream of a step whose function has returned.
func (e *execution) EndProgress(step protocol.StepID) {
	w := e.session.Load().worker.chunks
	w.mu.Lock()
	defer w.mu.Unlock()
	if e.stream != nil && e.stream.next.StepID == step {
		e.stream.stop()
		e.stream = nil
	}
}

// startStream starts streaming a step's text, and reports whether it did. The database holds only one streamed text per run,
// so startStream refuses while the execution's previous stream is still in use. The caller holds chunkWriter.mu.
func (e *execution) startStream(step protocol.StepID) bool {
	s := e.session.Load()
	// An invalid id could fail the write for all runs. The retry of a framework's model request has the id "ID/N".
	valid := protocol.ValidateStepID(protocol.StepID(strings.Replace(string(step), "/", ".", 1))) == nil
	if !valid || e.stream != nil && !e.stream.outdated() {
		return false
	}
	revision := s.journal.revision()
	e.stream = &textStream{next: store.Chunk{Lease: s.lease.Lease, Revision: revision, StepID: step}, outdated: func() bool {
		select {
		case <-s.done:
			return true
		default:
			return s.journal.revision() != revision
		}
	}}
	return true
}

func (w *chunkWriter) add(t *textStream, piece string) {
	w.mu.Lock()
	defer w.mu.Unlock()
	if t.stopped || piece == "" {
		return
	}
	if t.isProgress {
		t.addProgress(piece)
	} else {
		t.pending = append(t.pending, piece[:min(len(piece), maxStreamBytes-len(t.pending))]...)
	}
	if !t.listed {
		t.listed, w.streams = true, append(w.streams, t)
		signal(w.wake)
	}
}

// addProgress appends lines of workflow.Progress. If a step reports too many, the oldest pending lines are dropped. In
// contrast, a model's reply that is too long keeps its beginning, and the rest appears only when the reply is stored.
func (t *textStream) addProgress(lines string) {
	t.pending = append(t.pending, lines...)
	t.overflowed = t.overflowed || t.isFull()
	if excess := len(t.pending) - newestProgressBytes; t.overflowed && excess > 0 {
		t.pending = t.pending[excess:]
		if _, whole, _ := bytes.Cut(t.pending, []byte("\n")); len(whole) > 0 {
			t.pending = whole
		}
	}
}

func (t *textStream) isFull() bool {
	return t.next.Start+len(t.next.Text)+len(t.pending) > maxStreamBytes
}

func (t *textStream) stop() { t.stopped, t.pending, t.next.Text = true, nil, "" }

// fill moves whole characters from pending to next, unless next has text already. If progress text would exceed
// maxStreamBytes, next restarts at offset 0 and so replaces the stored text.
func (t *textStream) fill() {
	if t.next.Text != "" {
		return
	}
	if t.isProgress && t.isFull() {
		t.next.Start = 0
	}
	var text []byte
	for utf8.FullRune(t.pending) {
		r, size := utf8.DecodeRune(t.pending) // an invalid byte becomes U+FFFD
		if t.next.Start+len(text)+utf8.RuneLen(r) > maxStreamBytes {
			break
		}
		text, t.pending = utf8.AppendRune(text, r), t.pending[size:]
	}
	t.next.Text = string(text)
}

// run writes chunks until ctx ends. It is idle while no step streams.
func (w *chunkWriter) run(ctx context.Context) {
	for failing := false; ctx.Err() == nil; {
		select {
		case <-ctx.Done():
		case <-w.wake:
			err := w.flush(ctx)
			if err != nil && !failing && ctx.Err() == nil {
				w.log.WarnContext(ctx, "failed to store streamed text", "error", err)
			}
			failing = err != nil
			loops.Sleep(ctx, chunkInterval)
		}
	}
	last, cancel := context.WithTimeout(context.WithoutCancel(ctx), lastChunkTimeout)
	defer cancel()
	_ = w.flush(last) // the sweep deletes what is left
}

// flush makes at most one write. If that fails, the sweep deletes the chunks of the ended streams.
func (w *chunkWriter) flush(ctx context.Context) error {
	sent, chunks, ended := w.collect()
	if len(chunks)+len(ended) == 0 {
		return nil
	}
	accepted, err := w.store.WriteChunks(ctx, chunks, ended)
	if err != nil {
		return err
	}
	w.mu.Lock()
	defer w.mu.Unlock()
	for _, t := range sent {
		t.next.Start, t.next.Text = t.next.Start+len(t.next.Text), ""
		if !slices.Contains(accepted, t.next.Lease.RunID) {
			t.stop()
		}
	}
	return nil
}

// collect returns the next chunks with their streams, and the runs whose stored text is outdated or is being replaced.
func (w *chunkWriter) collect() (sent []*textStream, chunks []store.Chunk, ended []protocol.RunID) {
	w.mu.Lock()
	defer w.mu.Unlock()
	var (
		waiting []*textStream
		size    int
	)
	for _, t := range w.streams {
		if t.outdated() {
			t.stop()
			ended = append(ended, t.next.Lease.RunID)
			continue
		}
		t.fill()
		if t.next.Text != "" && size+len(t.next.Text) <= batch.MaxBytes {
			sent, chunks, size = append(sent, t), append(chunks, t.next), size+len(t.next.Text)
			if t.overflowed && t.next.Start == 0 {
				ended = append(ended, t.next.Lease.RunID)
			}
		} else {
			waiting = append(waiting, t)
		}
	}
	// A stream that did not fit comes first in the next write.
	w.streams = append(waiting, sent...)
	if len(w.streams) > 0 {
		signal(w.wake)
	}
	return sent, chunks, ended
}
