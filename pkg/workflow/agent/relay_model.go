package agent

import (
	"bytes"
	"cmp"
	"compress/gzip"
	"context"
	"errors"
	"fmt"
	"io"
	"regexp"
	"slices"

	"github.com/leasehold/leasehold/internal/hosted/relay"
)

// relayedModel wraps a configured model for a relayer. Given a Request without messages, it sends the framework's raw
// request instead. A Request with messages is the minimal one of checkOutage, and is sent unchanged.
type relayedModel struct {
	Model

	agent    *agent
	exchange *relay.Exchange
	// retriesMalformed says that a reply with a malformed call counts as lost.
	retriesMalformed bool
}

// maxMalformed limits how often a reply with a malformed tool call is requested again. Many frameworks raise an
// exception on such a reply, and once it is journaled, every attempt of the run would replay it. Once maxMalformed
// replies have been lost for any reason, a malformed one is passed on, because some frameworks tell the model its
// mistake.
const maxMalformed = 2

func (m relayedModel) Info() ModelInfo { return infoOf(m.Model) }

// Complete fails the whole reply if one of its tool calls must not run, for example because it is cut off or listed
// twice. The built-in agent would refuse only that call, but a framework executes every call that it gets.
func (m relayedModel) Complete(ctx context.Context, req Request) (Response, error) {
	if len(req.Messages) > 0 {
		return m.Model.Complete(ctx, req)
	}
	m.exchange.Reply = nil
	resp, err := m.Model.Complete(context.WithValue(ctx, relay.ExchangeKey{}, m.exchange), req)
	if resp.FinishReason == "pause_turn" { // the framework continues the turn of a provider's own tool
		resp.FinishReason = "stop"
	}
	switch calls := resp.Message.Calls; {
	case err != nil:
	case m.exchange.Reply == nil:
		err = &ModelError{Kind: Rejected, Message: "a custom model cannot take a framework's request"}
	case len(calls) > 0 && endingOf(resp) == truncated:
		err = errors.New("a call was cut off at the output limit; raise the client's limit")
	case hasDuplicate(calls):
		err = errors.New("the reply lists a call twice")
	case slices.ContainsFunc(calls, m.exposesField):
		err = errors.New("the reply calls a function that was not offered in that form, with values that a data policy may encrypt")
	case m.retriesMalformed && endingOf(resp) == complete && slices.ContainsFunc(calls, m.isMalformed):
		err = errors.New("the reply calls a function that was not offered, or its arguments are no JSON object")
	}
	return resp, err
}

// exposesField reports whether a call may have the value of an encrypted field.
func (m relayedModel) exposesField(c ToolCall) bool {
	if !m.agent.namedTool(c).Encrypts {
		return false
	}
	withheld := m.exchange.Withheld[c.Name]
	return len(withheld) == 0 || m.isMalformed(c) ||
		slices.ContainsFunc(withheld, func(name string) bool { return object([]byte(c.Arguments))[name] != nil })
}

func (m relayedModel) isMalformed(c ToolCall) bool {
	if c.Extra["custom"] != nil { // OpenAI's custom tools take any text
		return false
	}
	_, offered := m.exchange.Functions[c.Name]
	// Some servers send null or nothing for a function without parameters.
	return !offered || c.Arguments != "" && c.Arguments != "null" && object([]byte(c.Arguments)) == nil
}

func hasDuplicate(calls []ToolCall) bool {
	for i, c := range calls {
		if slices.ContainsFunc(calls[:i], func(o ToolCall) bool { return o.ID == c.ID && o.Name == c.Name && o.Arguments == c.Arguments }) {
			return true
		}
	}
	return false
}

// encodedData matches what may be an image or a file, whose tokens do not grow with its bytes.
var encodedData = regexp.MustCompile(`[A-Za-z0-9+/]{40,}`)

func estimateRequest(body []byte) (tokens int) {
	size := len(body)
	for _, at := range encodedData.FindAllIndex(body, -1) {
		size -= max(at[1]-at[0]-imageBytes, 0)
	}
	return estimateTokens(size)
}

// rawReply is a reply in its API's own form. It is a stored format.
type rawReply struct {
	// API and Stream are those of the request.
	API    string `json:"api"`
	Stream bool   `json:"stream,omitempty"`
	// Gzip is the compressed body. A stream repeats most of its bytes in each event.
	Gzip []byte `json:"gzip"`
}

func newRawReply(x *relay.Exchange) (*rawReply, error) {
	var packed bytes.Buffer
	w := gzip.NewWriter(&packed)
	_, err := w.Write(x.Reply)
	err = cmp.Or(err, w.Close())
	return &rawReply{API: x.API, Stream: x.Stream, Gzip: packed.Bytes()}, err
}

func (r *rawReply) body() ([]byte, error) {
	unpacked, err := gzip.NewReader(bytes.NewReader(r.Gzip))
	if err != nil {
		return nil, fmt.Errorf("read a stored reply: %w", err)
	}
	return io.ReadAll(unpacked)
}
