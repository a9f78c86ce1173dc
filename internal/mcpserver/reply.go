package mcpserver

import (
	"encoding/json"
	"fmt"
	"strings"

	"github.com/modelcontextprotocol/go-sdk/mcp"

	"github.com/leasehold/leasehold/internal/config"
	"github.com/leasehold/leasehold/internal/control"
	"github.com/leasehold/leasehold/pkg/protocol"
)

// maxResultBytes is about a fifth of a common context window.
const maxResultBytes = 100_000

// The statuses of requests that did not reach a call. The others are those of package control.
const (
	statusInvalid     = "invalid"
	statusForbidden   = "forbidden"
	statusRateLimited = "rate_limited"
	statusUnavailable = "unavailable"
)

// reply is the JSON of the first content block of a result. Clients show their model only such blocks.
type reply struct {
	Status           string              `json:"status"`
	Call             string              `json:"call,omitempty"`
	Replayed         bool                `json:"replayed"`
	TimesDone        int                 `json:"times_done"`
	Result           json.RawMessage     `json:"result,omitempty"`
	Receipt          string              `json:"receipt,omitempty"`
	AmendedArguments json.RawMessage     `json:"amended_arguments,omitempty"`
	Arguments        protocol.Comparison `json:"arguments,omitempty"`
	ChangedBy        string              `json:"changed_by,omitempty"`
	Reason           string              `json:"reason,omitempty"`
	ToolError        string              `json:"tool_error,omitempty"`
	Next             string              `json:"next"`

	tool  control.Tool
	media []mcp.Content
	// expected marks a reply that is no error.
	expected bool
}

func (s *Server) newReply(c control.Call) reply {
	rest, media := detachMedia(c.Result)
	if media != nil {
		c.Result = rest
	}
	r := reply{
		Status: c.Status, Call: c.ID, Replayed: c.Replayed, TimesDone: c.TimesDone, Result: shorten(c.Result), Receipt: c.Receipt,
		AmendedArguments: shorten(c.AmendedRequest), Reason: c.Reason, expected: c.IsOpen() || c.Status == control.CallSucceeded,
		Arguments: c.Request, ChangedBy: c.ChangedBy, ToolError: c.ToolError, media: media,
	}
	if t := s.tools[c.Tool]; t != nil {
		r.tool = t.Tool
	}
	return r
}

// shorten replaces a long document with a string that has its start.
func shorten(doc json.RawMessage) json.RawMessage {
	if len(doc) > maxResultBytes {
		doc, _ = json.Marshal(fmt.Sprintf("%s [shortened from %d bytes]", strings.ToValidUTF8(string(doc[:maxResultBytes]), ""), len(doc))) // a string
	}
	return doc
}

func (r reply) encode() *mcp.CallToolResult {
	r.Next = r.advice()
	var text strings.Builder
	enc := json.NewEncoder(&text)
	enc.SetEscapeHTML(false)
	_ = enc.Encode(r) // its documents are JSON from the database
	return &mcp.CallToolResult{IsError: !r.expected, Content: append([]mcp.Content{&mcp.TextContent{Text: strings.TrimSpace(text.String())}}, r.media...)}
}

// advice tells the model in one sentence what to do next.
func (r reply) advice() string {
	const wait = "call " + config.WaitTool + " with this call"
	switch r.Status {
	case control.CallSucceeded:
		return r.adviceAfterSuccess()
	case control.CallPending:
		return "The call is in progress, so " + wait + " to get its outcome."
	case control.CallAwaitingApproval:
		return "An operator must approve the call first, so tell the user, and " + wait + " later."
	case control.CallUnknown:
		return "The action may have happened and is being checked, so do not try it in another way; " + wait + " later."
	case control.CallFailed:
		return "The call had no effect, so you may correct the arguments and call again."
	case control.CallDenied:
		return "An operator denied the call and it had no effect, so tell the user and do not try again."
	case control.CallCancelled, control.CallExpired:
		return "The call was never executed, so call the tool again only if the action is still wanted."
	case control.CallUndone:
		return "The action has been undone on purpose, so tell the user and do not call the tool again on your own."
	case control.CallConflict:
		return "This request sent nothing, and rewording it will not help; " + wait + " to see the earlier call's outcome."
	case statusInvalid:
		return "This request did nothing, so correct the named field and call again."
	case statusForbidden:
		return "This request did nothing, and trying again will not help."
	case statusRateLimited:
		return "This request did nothing, so wait a few seconds and make it again."
	}
	return "The outcome of this request is not known, so make it again with the same arguments, which is safe."
}

func (r reply) adviceAfterSuccess() string {
	advice := "The action is done"
	switch {
	case r.tool.Capabilities.ReadOnly:
		return "Use the result."
	case r.AmendedArguments != nil:
		return advice + ", but an operator changed its arguments to amended_arguments, so do not call it again."
	case r.Replayed && r.ChangedBy != "":
		advice = "This request sent nothing, and a later call has changed the resource since this action was done, which the user must be told"
	case r.Arguments == protocol.RequestUnknown:
		advice = "This request sent nothing, because an earlier call has the same intent, but that may have had other arguments"
	case r.Replayed:
		advice = "An earlier call has done this action, and it was not done again"
	}
	if mayRepeat(r.tool) {
		return advice + "; only if the user wants it done once more, call again with " + config.RepeatArgument + " set to the receipt."
	}
	return advice + ", so do not call it again."
}
