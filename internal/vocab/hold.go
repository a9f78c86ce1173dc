package vocab

import "slices"

// The reasons for which an operation waits. migrations/functions/core/hold_reason.sql says when each is added and lifted.
const (
	HoldRepeat    = "repeat"
	HoldFailover  = "failover"
	HoldApproval  = "approval"
	HoldIntent    = "intent"
	HoldRule      = "rule"
	HoldUnwanted  = "unwanted"
	HoldLookup    = "lookup"
	HoldWithdrawn = "withdrawn"
)

// Hold has the properties of one reason.
type Hold struct {
	Reason string
	// NeedsApproval is set if an operation is in the inbox while it shows this hold, and an approval lifts the hold.
	NeedsApproval bool
	// SurvivesAmendment is set if the operation that replaces an amended one gets the hold too.
	SurvivesAmendment bool
	Cause             Cause
}

// Cause explains a hold to the operator who looks at the run that waits.
type Cause struct {
	// Kind is a store.CauseKind.
	Kind string
	// Summary continues the words "call to TOOL".
	Summary string
	Advice  string
	// OrCancel is set if Advice is an open sentence, which ends with the offer to cancel the run.
	OrCancel bool
	// Delayed is set if the hold usually ends by itself. The cause is then reported only if the hold lasts, and nothing else explains it.
	Delayed bool
}

// SeeQuestions is the advice for whatever waits for the recovery from a failover or restore.
const SeeQuestions = "The inbox and leasehold failover questions show what the recovery needs to know."

// Holds lists the reasons by rank: an operation shows the first one that it has. The SQL function hold_reasons has the same rows.
func Holds() []Hold {
	approve := Cause{Kind: "approval", Summary: "needs approval", Advice: "Approve or deny the operation."}
	return []Hold{
		{Reason: HoldRepeat, Cause: Cause{
			Kind: "limit", Delayed: true, Summary: "waits for an earlier call with the same intent or resource",
			Advice: "Resolve the tool's open operations. One that is marked compensated keeps its resource until then (see leasehold operation list --settled).",
		}},
		{Reason: HoldFailover, NeedsApproval: true, Cause: Cause{
			Kind: "review", Summary: "may have happened: a failover may have lost the record of a send", Advice: SeeQuestions,
		}},
		{Reason: HoldApproval, NeedsApproval: true, SurvivesAmendment: true, Cause: approve},
		{Reason: HoldIntent, NeedsApproval: true, Cause: approve},
		{Reason: HoldRule, Cause: Cause{
			Kind: "limit", Summary: "has no usable value for the intent or resource under the rules in force",
			Advice: "Finish or reverse the rollout (see leasehold tool list), amend the request with the missing or encrypted value", OrCancel: true,
		}},
		{Reason: HoldUnwanted, SurvivesAmendment: true, Cause: Cause{
			Kind: "limit", Summary: "is stopped by an interrupt or an earlier failed write",
			Advice: "A worker withdraws it. Check that one runs.",
		}},
		{Reason: HoldLookup, Cause: Cause{
			Kind: "limit", Delayed: true, Summary: "waits until its service would show a send from before the restore or failover",
			Advice: "Wait for the tool's max_request and settle times.",
		}},
		{Reason: HoldWithdrawn, Cause: Cause{
			Kind: "limit", Delayed: true, Summary: "is no longer wanted by its run, and is never sent", Advice: SeeQuestions,
		}},
	}
}

// HoldOf returns the properties of a stored hold, or the zero Hold for "". Older rows have any name that a
// workflow has given, and each such name means [HoldApproval].
func HoldOf(stored string) Hold {
	if stored == "" {
		return Hold{}
	}
	holds := Holds()
	if i := slices.IndexFunc(holds, func(h Hold) bool { return h.Reason == stored }); i >= 0 {
		return holds[i]
	}
	return HoldOf(HoldApproval)
}
