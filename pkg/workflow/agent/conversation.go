package agent

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"slices"

	"github.com/leasehold/leasehold/pkg/internal/stepctx"
	"github.com/leasehold/leasehold/pkg/protocol"
	"github.com/leasehold/leasehold/pkg/workflow"
)

const (
	// minTurnsPerRun is the number of turns before a conversation may continue in a new run.
	minTurnsPerRun = 50
	// turnOverheadBytes is about what the journal stores for a turn besides its messages.
	turnOverheadBytes = 500
	// maxCarriedImageData bounds the images that a new run gets. It keeps the newest.
	maxCarriedImageData = 4 << 20
	// maxCarriedBytes leaves room in a run's input for the answer and the task's own fields.
	maxCarriedBytes = protocol.MaxInputBytes / 2
)

// converse answers the user's messages until one ends the conversation.
func (a *agent) converse(ctx context.Context) (Output, error) {
	for !a.ending {
		a.settledCalls = a.calls
		if !a.history.awaitsAnswer() {
			m, err := a.readMessage(ctx)
			if err != nil {
				return Output{}, err
			}
			if m.isEmpty() {
				break
			}
		}
		answer, err := a.work(ctx)
		if err != nil && !errors.Is(err, errEnded) {
			return Output{}, err
		}
		if answer.Continues && !a.ending {
			return Output{}, a.continueAsNew()
		}
	}
	return a.output(), nil
}

// isDueToContinue reports whether the conversation should continue in a new run. Continuing copies the history, so it
// is due only once this run has journaled at least as many bytes as the copy would take. With a fixed interval, storage
// would grow quadratically with the length of the conversation.
func (a *agent) isDueToContinue() bool {
	turns := a.turn - a.turnsBefore
	journaled := a.history.written + turns*turnOverheadBytes
	if turns < minTurnsPerRun || journaled < a.history.size {
		return false
	}
	state, err := a.encodeState()
	return err == nil && len(state) <= min(journaled, maxCarriedBytes)
}

func (a *agent) continueAsNew() error {
	state, err := a.encodeState()
	if err != nil {
		return stepctx.Limit("the conversation's state is too large", fmt.Errorf("continue the conversation: %w", err))
	}
	next := inputFields(a.in)
	next.Prompt, next.Images, next.Messages = "", nil, nil
	return workflow.ContinueAsNew(storedInput{inputFields: &next, Continued: state})
}

// carriedState is the member "continued" of a run's input. It is a stored format.
type carriedState struct {
	Turn         int             `json:"turn"`
	Answer       json.RawMessage `json:"answer"`
	Calls        int             `json:"calls"`
	Usage        Usage           `json:"usage"`
	Limits       Limits          `json:"limits"`
	LongestReply int             `json:"longest_reply"`
	// Tools are kept, so that a deploy or a server that is down cannot end the conversation.
	Tools []*offer `json:"tools"`

	Prompt      carriedMessage    `json:"prompt,omitzero"`
	Summary     string            `json:"summary,omitempty"`
	Writes      writeList         `json:"writes,omitzero"`
	Exchanges   []carriedExchange `json:"exchanges"`
	ExtraTokens int               `json:"extra_tokens,omitempty"`
	Compacted   int               `json:"compacted,omitempty"`
	PromptAt    int               `json:"prompt_at,omitempty"`
	Adaptations []adaptation      `json:"adaptations,omitempty"`
	Amended     map[string]string `json:"amended,omitempty"`
	// Encrypted has the values of the placeholders that the model can still see.
	Encrypted []json.RawMessage `json:"encrypted,omitempty"`
}

type carriedExchange struct {
	Messages []carriedMessage `json:"messages"`
	Issuer   string           `json:"issuer,omitempty"`
	Fallback string           `json:"fallback,omitempty"`
}

type carriedMessage struct {
	Role    Role          `json:"role"`
	Content string        `json:"content,omitempty"`
	Images  []Image       `json:"images,omitempty"`
	Calls   []carriedCall `json:"calls,omitempty"`
	Extra   Fields        `json:"extra,omitempty"`
	CallID  string        `json:"call_id,omitempty"`
	IsError bool          `json:"is_error,omitempty"`
}

type carriedCall struct {
	ID        string `json:"id"`
	Name      string `json:"name"`
	Arguments string `json:"arguments"`
	Extra     Fields `json:"extra,omitempty"`
	Problem   string `json:"-"`
}

func (a *agent) encodeState() (json.RawMessage, error) {
	h, imageData := a.history, 0
	carry := func(m Message) carriedMessage {
		for _, image := range m.Images {
			imageData += len(image.Data)
		}
		if imageData > maxCarriedImageData {
			m = m.withoutImages("only the newest images of a long conversation are kept")
		}
		out := carriedMessage{Role: m.Role, Content: m.Content, Images: m.Images, Extra: m.Extra, CallID: m.CallID, IsError: m.IsError}
		for _, c := range m.Calls {
			out.Calls = append(out.Calls, carriedCall(c))
		}
		return out
	}
	state := carriedState{
		Turn: a.turn, Answer: a.answer, Calls: a.calls, Usage: a.usage, Limits: a.limits, LongestReply: a.longestReply, Tools: a.tools,
		Summary: h.summary, Exchanges: make([]carriedExchange, len(h.exchanges)), ExtraTokens: h.extraTokens,
		Compacted: h.compacted, PromptAt: h.promptAt, Adaptations: h.adaptations, Writes: h.writes, Amended: h.amended,
	}
	for i, e := range slices.Backward(h.exchanges) {
		state.Exchanges[i].Issuer, state.Exchanges[i].Fallback = e.issuer, e.fallback
		for _, m := range e.messages {
			state.Exchanges[i].Messages = append(state.Exchanges[i].Messages, carry(m))
		}
	}
	state.Prompt = carry(h.prompt)
	doc, err := json.Marshal(state)
	if err == nil && len(h.encrypted) > 0 {
		visible := placeholderPattern.FindAll(doc, -1)
		slices.SortFunc(visible, bytes.Compare)
		for _, placeholder := range slices.CompactFunc(visible, bytes.Equal) {
			if sealed := h.encrypted[`"`+string(placeholder)+`"`]; sealed != nil {
				state.Encrypted = append(state.Encrypted, sealed)
			}
		}
		doc, err = json.Marshal(state)
	}
	if err == nil {
		doc, _, err = protocol.ToStorable(doc) // an input cannot hold NUL, but a reply or a result can
	}
	return doc, err
}

// decodeState decodes the input's member "continued", and returns nil for a task's first run. A submitter could forge
// that member, and the scope of the submitter's access token is checked only against the rest of the input. So
// decodeState refuses a state with a tool or sub-agent that the input does not name.
func decodeState(continued json.RawMessage, in Input) (state *carriedState, err error) {
	if continued == nil {
		return nil, nil
	}
	doc, err := protocol.FromStorable(continued)
	if err == nil {
		err = json.Unmarshal(doc, &state)
	}
	if err != nil || state == nil {
		return nil, err
	}
	for _, o := range state.Tools {
		if o == nil {
			return nil, errors.New("has an empty tool")
		}
		if _, isAgent := in.Agents[o.Target]; o.Kind == CallAgent && !isAgent || o.Kind != CallAgent && !protocol.MatchesTool(in.Tools, o.Target) {
			return nil, fmt.Errorf("offers %q, which the input does not name", o.Target)
		}
	}
	if slices.ContainsFunc(state.Exchanges, func(e carriedExchange) bool { return len(e.Messages) == 0 }) {
		return nil, errors.New("has an empty exchange")
	}
	return state, nil
}

// restore continues from the state of the previous run.
func (a *agent) restore(state *carriedState) {
	a.turn, a.turnsBefore, a.answer = state.Turn, state.Turn-1, state.Answer
	a.calls, a.usage, a.limits, a.longestReply = state.Calls, state.Usage, state.Limits, state.LongestReply

	h := a.history
	h.setPrompt(state.Prompt.message())
	h.setWrites(state.Writes)
	maps.Copy(h.amended, state.Amended)
	h.summary, h.size, h.extraTokens = state.Summary, h.size+len(state.Summary), state.ExtraTokens
	h.compacted, h.promptAt, h.adaptations = state.Compacted, state.PromptAt, state.Adaptations
	for _, e := range state.Exchanges {
		var messages []Message
		for _, m := range e.Messages {
			messages = append(messages, m.message())
		}
		h.append(e.Issuer, messages...)
		h.exchanges[len(h.exchanges)-1].fallback = e.Fallback
	}
	for _, sealed := range state.Encrypted {
		h.encrypted.hide(sealed)
	}
	h.written = 0
}

func (m carriedMessage) message() Message {
	out := Message{Role: m.Role, Content: m.Content, Images: m.Images, Extra: m.Extra, CallID: m.CallID, IsError: m.IsError}
	for _, c := range m.Calls {
		out.Calls = append(out.Calls, ToolCall(c))
	}
	return out
}
