package sending

import (
	"context"
	"net/http"
	"time"

	"github.com/leasehold/leasehold/internal/tool/resolution"
	"github.com/leasehold/leasehold/internal/tool/toolcall"
	"github.com/leasehold/leasehold/pkg/tools"
)

// attemptFacts are the members of an attempt's evidence that say how it ended. SQL reads them.
type attemptFacts struct {
	Ended  tools.Ending `json:"ended,omitempty"`
	Window *window      `json:"window,omitempty"`
	// Answered is set if an attempt of a repeatable call has an unknown outcome, but ended with the service's own response.
	Answered bool `json:"answered,omitempty"`
	// Accepted can come from a query too.
	Accepted bool `json:"accepted,omitempty"`
	Busy     bool `json:"busy,omitempty"`
}

// window says how long an attempt that has ended can still take effect. Without one, a resend would wait for the claim to expire,
// and then for the tool's max_request, even if the call failed at once. The SQL function send_window_end reads it.
type window struct {
	// LeftMS counts from when the result is stored.
	LeftMS int64 `json:"left_ms"`
	// MaxRequestMS is the sender's setting. If another process has a longer one, the window is ignored.
	MaxRequestMS int64 `json:"max_request_ms"`
}

// checkEnding corrects o.Ended, the adapter's report of how a call ended. It clears the report if ctx has ended,
// because an error then comes from the cancellation and not from the tool. It also clears it unless o.Kind is Unknown
// or NotExecuted. Otherwise it sets EndedByTimeout if the call has used up the tool's timeout. An ending that was read
// from a complete response stays.
func checkEnding(ctx context.Context, o *tools.Outcome, tool tools.Tool, took time.Duration) {
	timeout := toolcall.Timeout(tool)
	switch {
	case (o.Ended == tools.EndedAmbiguously || o.Ended == tools.EndedWithoutStop) && o.Kind == tools.Unknown,
		isWithheld(*o), o.Ended == tools.EndedWithMisfit && o.Kind == tools.Rejected,
		o.Ended == tools.EndedWithoutRoute && (o.Kind == tools.Rejected || o.Kind == tools.NotExecuted):
	case ctx.Err() != nil, o.Kind != tools.Unknown && o.Kind != tools.NotExecuted:
		o.Ended = ""
	case o.Ended == tools.EndedByTimeout, timeout > 0 && took >= timeout:
		const words = "; the call reached the tool's timeout setting"
		o.Ended = tools.EndedByTimeout
		o.Detail += words
		if o.OwnDetail != "" {
			o.OwnDetail += words
		}
	}
}

// isAnswered reports whether a call with an unknown outcome ended with the service's own response. A 503 says that the service
// is unavailable. Any other status from 502 upwards may come from a gateway that has stopped waiting for it.
func isAnswered(o tools.Outcome) bool {
	responded := o.Ended == tools.EndedWithError || isBug(o.Ended) || o.Ended == "" && statusOf(o) == http.StatusServiceUnavailable
	return o.Kind == tools.Unknown && responded && !o.Unanswered
}

// windowOf returns the window of an attempt that has ended after took, or nil if the claim alone decides it.
func windowOf(o tools.Outcome, tool tools.Tool, d Deadline, took time.Duration) *window {
	left := resolution.Attempt{Capabilities: tool.Capabilities, Response: o.Kind, Timeout: toolcall.Timeout(tool), UsualTTL: d.usualTTL, Took: took}.Window()
	if left == 0 {
		return nil
	}
	return &window{LeftMS: (left + time.Millisecond - 1).Milliseconds(), MaxRequestMS: tool.Capabilities.MaxRequestMS}
}
