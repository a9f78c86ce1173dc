package mcptool

import (
	"bytes"
	"context"
	"encoding/json"
	"encoding/json/jsontext"
	"fmt"
	"sync"

	"github.com/modelcontextprotocol/go-sdk/jsonrpc"
	"github.com/modelcontextprotocol/go-sdk/mcp"

	"github.com/leasehold/leasehold/pkg/tools/internal/verdict"
)

// reply records the response to a request as the server sent it. The SDK's decoded
// form is not enough: it turns null and {} into a successful empty result,
// keeps the last of two duplicate keys, and rounds numbers.
type reply struct {
	mu   sync.Mutex // guards all below
	id   jsonrpc.ID
	wire []byte // one JSON-RPC message, or an event stream
}

func (r *reply) expect(id jsonrpc.ID) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.id = id
}

func (r *reply) record(p []byte) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.wire = append(r.wire, p...)
}

var errNoResult = verdict.OwnError("the result has neither content nor structuredContent")

// rawObject has the members of a JSON object. Unlike a struct, it matches names exactly, as the SDK does.
type rawObject map[string]json.RawMessage

func (o rawObject) has(name string) bool { return o[name] != nil && string(o[name]) != "null" }

// result returns the members of the response's result, if any, and an error if they are ambiguous.
func (r *reply) result() (rawObject, error) {
	r.mu.Lock()
	defer r.mu.Unlock()
	for _, raw := range messages(r.wire) {
		msg, err := jsonrpc.DecodeMessage(raw)
		response, ok := msg.(*jsonrpc.Response)
		if err != nil || !ok || response.ID != r.id {
			continue
		}
		var result rawObject
		_ = json.Unmarshal(response.Result, &result) // anything but an object has no members
		if !jsontext.Value(raw).IsValid(jsontext.AllowInvalidUTF8(true)) {
			return result, verdict.OwnError("the response is malformed or has a duplicate key")
		}
		return result, nil
	}
	return nil, nil
}

// complete restores the numbers of decoded. It returns an error unless the response holds an
// unambiguous tool result.
func (r *reply) complete(decoded *mcp.CallToolResult) error {
	result, err := r.result()
	restoreNumbers(decoded, result)
	switch {
	case err != nil:
		return err
	case result.has("resultType") && scalar(result["resultType"]) != "complete":
		return fmt.Errorf("the result has the unsupported type %.40q", scalar(result["resultType"]))
	case !decoded.IsError && !result.has("content") && !result.has("structuredContent"):
		return errNoResult
	}
	return nil
}

const (
	methodCall = "tools/call"
	methodList = "tools/list"
)

type listReplyKey struct{}

// listReply returns where to record the response to msg, or nil unless msg lists tools.
func listReply(ctx context.Context, msg jsonrpc.Message) *reply {
	if req, ok := msg.(*jsonrpc.Request); !ok || req.Method != methodList {
		return nil
	}
	r, _ := ctx.Value(listReplyKey{}).(*reply)
	return r
}

// messages returns the data of each server-sent event, or wire itself if it is JSON.
func messages(wire []byte) [][]byte {
	if bytes.HasPrefix(bytes.TrimSpace(wire), []byte("{")) {
		return [][]byte{wire}
	}
	var events [][]byte
	var data []byte
	for line := range bytes.Lines(wire) {
		if rest, ok := bytes.CutPrefix(line, []byte("data:")); ok {
			data = append(data, rest...)
		} else if data != nil && len(bytes.TrimSpace(line)) == 0 {
			events, data = append(events, data), nil
		}
	}
	return append(events, data)
}

// pendingReplies matches responses to the calls that share a stdio connection.
type pendingReplies struct {
	mu   sync.Mutex // guards byID
	byID map[jsonrpc.ID]*reply
}

// add registers r until it is taken or ctx ends.
func (p *pendingReplies) add(ctx context.Context, id jsonrpc.ID, r *reply) {
	r.expect(id)
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.byID == nil {
		p.byID = map[jsonrpc.ID]*reply{}
	}
	p.byID[id] = r
	context.AfterFunc(ctx, func() { p.take(id) })
}

func (p *pendingReplies) take(id jsonrpc.ID) *reply {
	p.mu.Lock()
	defer p.mu.Unlock()
	r := p.byID[id]
	delete(p.byID, id)
	return r
}
