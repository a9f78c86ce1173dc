package mcptool

import (
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"slices"
	"strings"

	"github.com/modelcontextprotocol/go-sdk/jsonrpc"
	"github.com/modelcontextprotocol/go-sdk/mcp"

	"github.com/leasehold/leasehold/pkg/tools"
	"github.com/leasehold/leasehold/pkg/tools/internal/verdict"
)

// judgeFailure classifies a call that returned no result.
func (a *adapter) judgeFailure(x exchange, attempt int) tools.Outcome {
	if o, refused := judgeUnadmitted(x); refused {
		return o
	}
	refusal := protocolError(x.err)
	d := verdict.Unknown("sent, but no usable response")
	switch {
	case !x.written:
		d = verdict.Decision{Kind: tools.NotSent, Reason: "not sent"}
	case x.unprocessed:
		d = verdict.Decision{Kind: tools.NotExecuted, Reason: "refused before processing"}
	case refusesCaller(x.status):
		d = x.notExecuted("HTTP " + http.StatusText(x.status))
	case x.inSession && x.status == http.StatusNotFound && !invalidRequest(refusal):
		d = x.notExecuted("the session has expired")
	case refusal != nil:
		return a.judgeProtocolError(x, refusal, attempt)
	}
	return verdict.Failure(d.Kind, d.Reason, x.err)
}

// notExecuted is the decision for a refusal by HTTP status. It is unknown if a proxy may have written the response: a
// filtering proxy can replace the server's response with a refusal after the call was executed.
func (x exchange) notExecuted(reason string) verdict.Decision {
	if x.proxied {
		return verdict.Unknown("possibly the proxy's own response (" + reason + ")")
	}
	return verdict.Decision{Kind: tools.NotExecuted, Reason: reason}
}

// codeTransport is the code with which the SDK wraps its own transport errors.
const codeTransport = -32005

// protocolError returns the server's JSON-RPC error, or nil.
func protocolError(err error) *jsonrpc.Error {
	e, ok := errors.AsType[*jsonrpc.Error](err)
	if !ok || e.Code == codeTransport && e.Message == "rejected by transport" {
		return nil
	}
	return e
}

func invalidRequest(e *jsonrpc.Error) bool {
	return e != nil && (e.Code == jsonrpc.CodeInvalidParams || e.Code == jsonrpc.CodeMethodNotFound)
}

// judgeProtocolError classifies a JSON-RPC error. "Invalid params" does not prove that
// the handler was skipped: the TypeScript SDK also uses it for a malformed result,
// and a handler can return any code.
func (a *adapter) judgeProtocolError(x exchange, e *jsonrpc.Error, attempt int) tools.Outcome {
	d := verdict.Unknown(fmt.Sprintf("protocol error %d, which can follow the effect", e.Code))
	switch {
	case x.status == http.StatusBadRequest && (e.Code == mcp.CodeUnsupportedProtocolVersion || e.Code == mcp.CodeHeaderMismatch):
		d = x.notExecuted("the server refused the protocol version or headers")
	case !invalidRequest(e):
	// On a resend, a server that has lost the tool says nothing about earlier attempts.
	case x.readOnly, attempt <= 1 && precedesHandler(e.Message, x.tool):
		d = verdict.Decision{Kind: tools.Rejected, Reason: "the server refused the call"}
	}
	doc, _ := json.Marshal(struct { // the data was decoded from JSON
		Code  int64           `json:"code"`
		Data  json.RawMessage `json:"data,omitempty"`
		Error string          `json:"error"`
	}{e.Code, e.Data, e.Message})
	return a.applyErrorRules(func(r ErrorRule) bool { return slices.Contains(r.Codes, e.Code) }, e.Message, doc, d)
}

// precedesHandler reports whether message is one with which the MCP specification or the Go or TypeScript SDK refuses a
// call to tool before its handler runs. It compares text, because MCP has no error code for that case. If an SDK
// changes its wording, such a refusal is classified as unknown.
func precedesHandler(message, tool string) bool {
	message = strings.TrimPrefix(message, "MCP error -32602: ")
	switch message {
	case "Unknown tool: " + tool, fmt.Sprintf("unknown tool %q", tool), "Tool " + tool + " not found", "Tool " + tool + " disabled":
		return true
	}
	return strings.HasPrefix(message, "Invalid arguments for tool "+tool+": ")
}
