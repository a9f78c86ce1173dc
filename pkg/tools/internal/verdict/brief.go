package verdict

import (
	"bytes"
	"context"

	"github.com/leasehold/leasehold/pkg/protocol"
	"github.com/leasehold/leasehold/pkg/tools"
)

// Brief reports whether the evidence for o may omit connection details and copies of the result. That requires
// req.BriefEvidence and a success that is neither replayed nor oversized. Nearly all calls end this way, and their full
// evidence would take a quarter of the ledger.
//
// Brief is false once ctx has ended. The dispatcher's claim may then have expired, and an operator may need the full
// evidence to compare this attempt with another.
func Brief(ctx context.Context, req tools.Request, o tools.Outcome) bool {
	return req.BriefEvidence && o.Kind == tools.Succeeded && !o.Replayed &&
		ctx.Err() == nil && protocol.CheckResultSize(o.Result) == nil
}

// Repeats reports whether body adds nothing to the result of o.
func Repeats(o tools.Outcome, body []byte) bool {
	return bytes.Equal(bytes.TrimSpace(o.Result), bytes.TrimSpace(body))
}
