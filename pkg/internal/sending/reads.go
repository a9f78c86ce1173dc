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

// RejectExhaustedRead turns v into a final rejection if the tool has answered all allowed attempts of a read-only call
// with an error. The last error becomes the result. The outcome stays unknown if attempts remain, the tool has an
// outage, the adapter panicked, the read waits for a bug fix ([Verdict.AwaitsFix]), or db cannot be read.
//
// Call it after [Pauser.Observe], which may take the error in v as the start of an outage.
func RejectExhaustedRead(ctx context.Context, db dbquery.Database, timeout time.Duration, tool tools.Tool, id protocol.OperationID, v Verdict) Verdict {
	if v.lastError == nil {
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

// lastError returns the tool's error, encoded as the result of a rejection. It returns nil unless the tool answered
// with an error and this may be the last allowed attempt of a read-only call. The caller must have applied the data
// policy to o.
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
