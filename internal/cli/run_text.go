package cli

import (
	"context"
	"fmt"
	"strings"
	"time"

	"github.com/leasehold/leasehold/internal/control"
	"github.com/leasehold/leasehold/internal/text/textfmt"
	"github.com/leasehold/leasehold/pkg/store"
)

// followText streams the events of a run's task, starting after the run's revision. stop ends the stream and waits for its goroutine.
// An error ends the stream silently, because live text is optional.
func followText(ctx context.Context, l ledger, run store.RunView) (_ <-chan store.TaskEvent, stop func()) {
	ctx, cancel := context.WithCancel(ctx)
	events, done := make(chan store.TaskEvent), make(chan struct{})
	go func() {
		defer close(done)
		for event, err := range l.TaskEvents(ctx, run.TaskID, control.StreamAfter(run)) {
			if err != nil {
				return
			}
			select {
			case events <- event:
			case <-ctx.Done():
			}
		}
	}()
	return events, func() { cancel(); <-done }
}

// showText shows text as it arrives, until it is time for the next poll or another event needs one.
func (e *env) showText(ctx context.Context, w *runWatch, s *screen, events <-chan store.TaskEvent, interval time.Duration) error {
	pause := time.NewTimer(interval)
	defer pause.Stop()
	for {
		select {
		case <-ctx.Done():
			return gaveUp(ctx)
		case <-pause.C:
			return nil
		case event := <-events:
			if event.Type != "text" && event.Type != "discard" {
				if event.RunID == w.id && w.stored[event.StepID] { // the last poll has read it
					continue
				}
				return nil
			}
			w.fresh = w.applyText(event)
			if len(w.fresh) > 0 {
				if err := e.showWatch(w, s); err != nil {
					return err
				}
			}
		}
	}
}

// applyText updates the draft, and returns the event to print, if any.
func (w *runWatch) applyText(event store.TaskEvent) []watchEvent {
	switch {
	case event.RunID != w.id:
		return nil
	case event.Type == "discard" && event.StepID == w.draftStep:
		w.draftStep, w.draft = "", ""
	// Another step's draft was discarded, or a poll has already read this step's result.
	case event.Type == "discard" || w.stored[event.StepID]:
		return nil
	case event.Offset == 0:
		w.draftStep, w.draft = event.StepID, event.Text
	default:
		w.draft += event.Text
	}
	return []watchEvent{{At: time.Now(), Kind: event.Type, Subject: fmt.Sprintf("%s, epoch %d", event.StepID, event.Epoch), Detail: event.Text}}
}

// draftLines shows the end of the text that is arriving.
func (w *runWatch) draftLines(c tint) []string {
	if w.draft == "" || w.stored[w.draftStep] || w.run.Status.Terminal() {
		return nil
	}
	lines := indentedLines(w.draft, w.width)
	return append([]string{c.bold(string(w.draftStep)) + "  " + c.calm("writing…")}, lines[max(0, len(lines)-frameTextLines):]...)
}

// indentedLines escapes a text and wraps it at spaces. A width of 0 is unlimited.
func indentedLines(content string, width int) (lines []string) {
	const indent = "  "
	for _, paragraph := range nonempty(strings.Split(content, "\n")...) {
		line, used := indent, len(indent)
		for word := range strings.SplitAfterSeq(textfmt.Escape(paragraph, ""), " ") {
			parts := []string{word}
			if width > 0 && displayWidth(word) > width-len(indent) { // such as a text without spaces
				parts = strings.Split(word, "")
			}
			for _, part := range parts {
				n := displayWidth(part)
				if width > 0 && used+n > width && line != indent {
					lines, line, used = append(lines, line), indent, len(indent)
				}
				line, used = line+part, used+n
			}
		}
		lines = append(lines, line)
	}
	return lines
}
