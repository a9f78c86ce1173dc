package exectool

import (
	"bytes"
	"context"
	"encoding/json"
	"time"

	"github.com/leasehold/leasehold/pkg/internal/rejection"
	"github.com/leasehold/leasehold/pkg/tools"
	"github.com/leasehold/leasehold/pkg/tools/internal/verdict"
)

const kept = 4 << 10 // bytes of the output in the evidence

// judge classifies the result of an execution.
func (a *adapter) judge(ctx context.Context, req tools.Request, mode string, x execution) tools.Outcome {
	if x.unstarted != nil {
		return a.redact(verdict.Failure(tools.NotSent, "not started", x.unstarted))
	}
	body := verdict.Complete(bytes.TrimSpace(x.stdout.bytes))
	d := verdict.Decision{Kind: meaning(mode, x.code), Reason: x.state}
	raw, _ := body.Bytes() // a complete body has no error
	switch {
	case x.ended != nil:
		// Ignore the exit code and output of a command that was being terminated.
		d = verdict.Unknown(x.ended.Error() + "; " + x.state)
	case x.stdout.more:
		body = verdict.Oversized(a.MaxAnswer) // the exit code decides
	case d.Kind == tools.Unknown, len(raw) == 0 && d.Kind != tools.Succeeded:
	case !json.Valid(raw):
		// A script that stopped halfway may still exit with 0.
		d = verdict.Unknown(x.state + ", but its output is not one JSON document")
	}
	if d.Kind == tools.Unknown {
		body = verdict.Body{}
	}
	o := d.Outcome(body, verdict.Fields{RemoteID: a.RemoteID})
	verdict.MarkJob(&o, a.caps)
	switch {
	case x.ended != nil:
		o.Ended = tools.EndedByTimeout
	case o.Kind == tools.Unknown && x.code >= 0: // a command that a signal killed has the code -1
		o.Ended = tools.EndedWithError
	}
	omitStdout := verdict.Brief(ctx, req, o) && verdict.Repeats(o, raw)
	if !x.stdout.more {
		o.Result = a.known.JSON(o.Result)
	}
	o.RetryAfter, o.Answer = delay(o.Kind, raw), a.evidence(x, omitStdout)
	return a.redact(o)
}

func (a *adapter) redact(o tools.Outcome) tools.Outcome {
	o.Detail = a.known.Line(o.Detail)
	o.OwnDetail = a.known.Line(o.OwnDetail)
	o.RemoteID = a.known.Text(o.RemoteID)
	return o
}

// delay returns the retry_after field of the output, which is in seconds. It applies only to
// NotExecuted and InProgress.
func delay(kind tools.Kind, raw []byte) time.Duration {
	if kind != tools.NotExecuted && kind != tools.InProgress {
		return 0
	}
	var said struct {
		RetryAfter float64 `json:"retry_after"`
	}
	if json.Unmarshal(raw, &said) != nil || !(said.RetryAfter > 0) {
		return 0
	}
	return time.Duration(min(said.RetryAfter, rejection.MaxRetryAfter.Seconds()) * float64(time.Second))
}

// evidence returns the details of an execution that are stored for operators.
func (a *adapter) evidence(x execution, omitStdout bool) json.RawMessage {
	stdout, cut := x.stdout.bytes, x.stdout.more
	if len(stdout) > kept {
		stdout, cut = stdout[:kept], true
	}
	if cut {
		stdout = a.known.Head(stdout)
	}
	var output *string
	if !omitStdout {
		output = new(string(bytes.ToValidUTF8(a.known.Bytes(stdout), []byte("\ufffd"))))
	}
	stderr := x.stderr.bytes
	if x.stderr.more {
		stderr = a.known.Tail(stderr)
	}
	answer, err := json.Marshal(struct {
		Exit      int     `json:"exit"`
		State     string  `json:"state"`
		Ended     bool    `json:"ended,omitempty"`
		Oversized bool    `json:"oversized,omitempty"`
		Stdout    *string `json:"stdout,omitempty"`
		Stderr    string  `json:"stderr"`
		TookMS    int64   `json:"took_ms"`
	}{
		x.code, x.state, x.ended != nil, x.stdout.more, output,
		string(bytes.ToValidUTF8(a.known.Bytes(stderr), []byte("\ufffd"))), x.took.Milliseconds(),
	})
	if err != nil {
		return nil
	}
	return answer
}
