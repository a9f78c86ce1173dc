package reconciler

import (
	"context"
	"encoding/json"
	"log/slog"
	"math/rand/v2"
	"strconv"

	"github.com/leasehold/leasehold/internal/loops"
	"github.com/leasehold/leasehold/internal/tool/toolcall"
	"github.com/leasehold/leasehold/pkg/internal/sending"
	"github.com/leasehold/leasehold/pkg/tools"
)

// callFunc makes one request to a tool.
type callFunc = func(context.Context, *slog.Logger, tools.Tool, tools.Request, sending.Deadline) sending.Verdict

// caller returns the function that makes the round's granted resend. For a resumable tool, it also renews the grant.
func (r *Reconciler) caller(ctx context.Context, rd round) callFunc {
	if !toolcall.IsResumable(rd.tool) {
		return sending.Call
	}
	return sending.Renewer{
		Renew:   sending.RenewIn(r.store, rd.op.Claim, r.cfg.StoreTimeout),
		Running: func() { r.endProbing(ctx, rd.op.Claim) },
	}.Call
}

// stagger delays the resend of a resumable call by a random time after a crash, so that its process's calls start again one after
// another. If one of them has ended that process, the others can then show progress before it does so again. A repeatable call
// waits only if it has crashed again without progress.
func (r *Reconciler) stagger(ctx context.Context, rd round) {
	if toolcall.IsResumable(rd.tool) && !rd.op.Ended && (!rd.capabilities.Repeatable || rd.op.Rounds > 1) {
		loops.Sleep(ctx, rand.N(1+min(sending.RenewalGap(rd.tool.Capabilities), r.cfg.ClaimTTL/3)))
	}
}

// withRounds adds the count of rounds to an attempt's evidence, from which the SQL function write_resolutions restores it. Any change
// of progress resets that count. But an attempt that starts from the beginning, and fails where the last one did, has not advanced.
func withRounds(evidence json.RawMessage, rounds int) json.RawMessage {
	var members map[string]json.RawMessage
	if json.Unmarshal(evidence, &members) != nil || members == nil {
		return evidence
	}
	members["rounds"] = json.RawMessage(strconv.Itoa(rounds))
	evidence, _ = json.Marshal(members) // it was decoded from JSON
	return evidence
}
