package wire

import (
	"strings"
	"unicode"
)

// A server without a reasoning parser leaves a model's reasoning in the text, between these tags.
const thinkOpen, thinkClose = "<think>", "</think>"

// splitThink separates the reasoning at the start of a text from the answer.
func splitThink(text string) (thought, answer string) {
	rest, opened := strings.CutPrefix(trimStart(text), thinkOpen)
	if !opened {
		return "", text
	}
	thought, answer, _ = strings.Cut(rest, thinkClose)
	return strings.TrimSpace(thought), trimStart(answer)
}

func trimStart(text string) string { return strings.TrimLeftFunc(text, unicode.IsSpace) }

type thinkState int

const (
	beforeText thinkState = iota
	inThought
	afterThought
	inAnswer
)

// thinkFilter passes on the pieces of a text, except for a think block at its start.
type thinkFilter struct {
	onText func(string)
	state  thinkState
	// held may be the start of a tag, and blank is the white space before it.
	held  string
	blank strings.Builder
}

func (f *thinkFilter) write(piece string) {
	if f.onText == nil {
		return
	}
	text := f.held + piece
	f.held = ""
	switch f.state {
	case beforeText:
		start := trimStart(text)
		if strings.HasPrefix(start, thinkOpen) {
			f.state = inThought
			f.write(start[len(thinkOpen):])
		} else if strings.HasPrefix(thinkOpen, start) {
			f.blank.WriteString(text[:len(text)-len(start)])
			f.held = start
		} else {
			f.state = inAnswer
			f.onText(f.blank.String() + text)
		}
	case inThought:
		if _, answer, closed := strings.Cut(text, thinkClose); closed {
			f.state = afterThought
			f.write(answer)
		} else {
			f.held = text[max(0, len(text)-len(thinkClose)):]
		}
	case afterThought:
		text = trimStart(text)
		if text != "" {
			f.state = inAnswer
			f.onText(text)
		}
	case inAnswer:
		if text != "" {
			f.onText(text)
		}
	}
}

// flush passes on a whole text that only resembled the start of a tag.
func (f *thinkFilter) flush() {
	if text := f.blank.String() + f.held; f.state == beforeText && text != "" {
		f.onText(text)
	}
}
