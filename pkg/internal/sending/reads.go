package sending

import (
	"cmp"
	"context"
	"encoding/json"
	"strings"
	"time"

	"github.com/leasehold/leasehold/internal/db/dbquery"
	"github.com/leasehold/leasehold/pkg/protocol"
	"github.com/leasehold/leasehold/pkg/tools"
)

// RejectExhaustedRead fails a read-only call for good once the tool has answered all its allowed attempts with an error. It then
// returns a rejection with the last error as the result. If attempts remain, or the tool has an outage, the outcome stays unknown
// and the read is resent.
//
// Call it after [Pauser.Observe], which may take the error in v as the start of an outage. db may be nil.
func RejectExhaustedRead(ctx context.Context, db dbquery.Database, timeout time.Duration, tool tools.Tool, id protocol.OperationID, v Verdict) Verdict {
	if v.lastError == nil || db == nil {
		return v
	}
	ctx, stop := context.WithTimeout(ctx, timeout)
	defer stop()
	past, err := dbquery.ReadAttempts(ctx, db, id)
	if err != nil || !past.ReadOnly || past.InOutage || past.Errors+1 < tool.Capabilities.Attempts {
		return v
	}
	if v.bug {
		if bug, err := dbquery.ReadToolBug(ctx, db, id); err != nil || bug.Waits {
			v.AwaitsFix = bug.Waits
			return v
		}
	}
	if v.panicked {
		return v
	}
	v.Kind = tools.Rejected
	v.Status = protocol.OperationFailedFinal
	v.Result = v.lastError
	return v
}

func isBug(ended tools.Ending) bool {
	return ended == tools.EndedWithBug || ended == tools.EndedWithBadResult
}

// lastError returns the tool's error as the result of a rejection, if this may be the last attempt of a read.
// The data policy has been applied to o.
func lastError(tool tools.Tool, req tools.Request, ended tools.Ending, o tools.Outcome) json.RawMessage {
	c := tool.Capabilities
	answered := ended == tools.EndedWithError || isBug(ended)
	if !answered || !c.ReadOnly || c.Attempts == 0 || req.Attempt < c.Attempts {
		return nil
	}
	var response struct{ Body, Stderr, Error string }
	// With a data policy, do not copy the response into the result: the policy's rules for evidence would not apply there.
	if tool.Guard == nil {
		_ = json.Unmarshal(o.Answer, &response) // not every adapter has these members
	}
	text := strings.TrimSpace(cmp.Or(o.ErrorText, response.Body, response.Stderr, response.Error, o.Detail))
	if strings.HasPrefix(text, "{") && json.Valid([]byte(text)) {
		return document(json.RawMessage(text))
	}
	result, _ := json.Marshal(map[string]string{"error": text}) // strings always encode
	return document(result)
}
