package mcptool

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"sync"
	"time"

	"github.com/modelcontextprotocol/go-sdk/jsonrpc"
	"github.com/modelcontextprotocol/go-sdk/mcp"

	"github.com/leasehold/leasehold/pkg/tools"
	"github.com/leasehold/leasehold/pkg/tools/internal/verdict"
)

// The keys of the identifiers in each call's _meta.
const (
	MetaOperationID = "leasehold.dev/operation_id"
	MetaRunID       = "leasehold.dev/run_id"
	MetaIncarnation = "leasehold.dev/incarnation"
	MetaEpoch       = "leasehold.dev/epoch"
	// MetaTraceParent is MCP's standard key for the trace context.
	MetaTraceParent = "traceparent"
)

// adapter calls a tool without a query.
type adapter struct {
	name   string
	cfg    Config
	caps   tools.Capabilities
	server *shared
	close  sync.Once

	// hasOwnSchema is set if the entry's input_schema replaces the server's.
	hasOwnSchema bool
	// ruled has the tools that a pattern's entry excludes, or gives stricter rules than its own. It is nil for other entries.
	ruled []string
}

// querier adds Query to adapter. It is a separate type because having the method declares the
// capability.
type querier struct{ *adapter }

var (
	_ tools.Adapter = (*adapter)(nil)
	_ tools.Querier = querier{}
)

// RequestTimeout returns the maximum duration of a call.
func (a *adapter) RequestTimeout() time.Duration { return a.cfg.Timeout }

// Close releases the shared sessions, which end when the server's last tool is closed.
func (a *adapter) Close() error {
	a.close.Do(a.server.release)
	return nil
}

// Call implements tools.Adapter.
func (a *adapter) Call(ctx context.Context, req tools.Request) tools.Outcome {
	args, err := a.arguments(req)
	if err != nil {
		o := verdict.Failure(tools.NotSent, "not sent", err)
		if req.Attempt <= 1 || req.NoneExecuted {
			// Reject a request that can never be sent, because retrying would block its run for
			// ever.
			o.Kind, o.Ended = tools.Rejected, tools.EndedWithMisfit
			o.Result, _ = json.Marshal(map[string]string{"error": o.Detail})
		}
		return o
	}
	x := a.exchangeChecked(ctx, a.remoteName(req), args, req, true)
	o := a.judgeCall(x, req.Attempt)
	return a.finish(x, o, verdict.Brief(ctx, req, o))
}

// Query implements tools.Querier.
func (a querier) Query(ctx context.Context, req tools.Request) tools.Outcome {
	args, err := fill(a.cfg.Query.Arguments, req)
	if err != nil {
		o := verdict.Failure(tools.Unknown, "not queried", err)
		o.Detail = a.server.known.Line(o.Detail)
		return o
	}
	x := a.exchange(ctx, a.cfg.Query.Tool, args, req)
	return a.finish(x, a.judgeQuery(x), false)
}

// arguments returns the operation's request with the configured ID arguments added.
func (a *adapter) arguments(req tools.Request) (any, error) {
	members := map[string]json.RawMessage{}
	if err := json.Unmarshal(req.Body, &members); err != nil || members == nil {
		return nil, verdict.OwnError("the request is not a JSON object, which MCP requires")
	}
	for _, add := range []struct{ name, value string }{
		{a.cfg.OperationID, string(req.OperationID)}, {a.cfg.RunID, req.RunID.String()},
	} {
		if add.name == "" {
			continue
		}
		if _, taken := members[add.name]; taken {
			return nil, fmt.Errorf("the request has an argument %q that is reserved for the operation or run ID", add.name)
		}
		members[add.name], _ = json.Marshal(add.value) // strings always encode
	}
	return members, nil
}

// exchange is the result of one tools/call.
type exchange struct {
	httpResponse

	tool      string
	began     time.Time
	took      time.Duration
	written   bool
	inSession bool // the request carried an HTTP session id
	readOnly  bool
	result    *mcp.CallToolResult
	err       error
}

func (a *adapter) exchange(ctx context.Context, tool string, args any, req tools.Request) exchange {
	return a.exchangeChecked(ctx, tool, args, req, false)
}

// exchangeChecked makes one call. With admit, the tool must first pass [adapter.admit].
func (a *adapter) exchangeChecked(ctx context.Context, tool string, args any, req tools.Request, admit bool) exchange {
	x := exchange{tool: tool, began: time.Now(), readOnly: a.caps.ReadOnly}
	f := &callState{ctx: ctx}
	bounded, cancel := context.WithTimeout(ctx, a.cfg.Timeout)
	defer cancel()

	sl, err := a.server.enter(tenantOf(req))
	if err != nil {
		x.err = err
		return x
	}
	defer a.server.leave(sl)
	it, err := a.server.getLive(bounded, sl, a.cfg.Timeout/10)
	if err == nil && admit {
		x.readOnly, err = a.admit(bounded, it, tool, req)
	}
	if err != nil {
		x.err, x.took = err, time.Since(x.began)
		return x
	}
	x.inSession = it.ID() != ""
	meta := mcp.Meta{}
	if req.OperationID != "" { // a list belongs to no operation
		meta = mcp.Meta{
			MetaOperationID: string(req.OperationID), MetaRunID: req.RunID.String(),
			MetaIncarnation: int64(req.Fence.Incarnation), MetaEpoch: int64(req.Fence.Epoch),
		}
	}
	if req.TraceParent != "" {
		meta[MetaTraceParent] = req.TraceParent
	}
	x.result, x.err = a.server.call(f.into(bounded), it, &mcp.CallToolParams{
		Meta:      meta,
		Name:      tool,
		Arguments: args,
	})
	f.finish()
	x.took = time.Since(x.began)
	var partial bool
	x.written, partial, x.httpResponse = f.snapshot()
	if x.written && x.err != nil && bounded.Err() != nil {
		a.server.keepUntil(sl, time.Now().Add(a.caps.MaxRequest()))
	}
	var refusal *jsonrpc.Error
	// Treat 404 and 400 as an expired session. The SDK overlooks a 404 that has a JSON-RPC body, and some servers use
	// 400 instead. A server also returns 400 if its protocol version or a tool's required headers have changed.
	expired := x.status == http.StatusNotFound || x.status == http.StatusBadRequest
	// The SDK gives a session up after most HTTP errors that have no JSON-RPC body.
	failed := x.status >= http.StatusMultipleChoices && !errors.As(x.err, &refusal)
	if partial || expired || failed || errors.Is(x.err, mcp.ErrConnectionClosed) || errors.Is(x.err, mcp.ErrSessionMissing) ||
		// Over stdio, drop the session after a transport error, because a broken pipe stays broken. A timeout or
		// cancellation of this call does not count. Over HTTP, keep the session: the next POST may succeed, and other
		// calls may be using the session.
		a.cfg.Server.URL == "" && x.err != nil && !errors.As(x.err, &refusal) && bounded.Err() == nil {
		// Only the next call gets a new session. This call is never resent.
		a.server.drop(it)
	}
	if x.err != nil && f.full.Load() {
		x.err = errTooLong // the SDK drops read errors of an event stream
	}
	if x.err == nil && !x.result.NeedsInput() {
		x.err = f.reply.complete(x.result)
	}
	return x
}
