package main

const (
	agentPkg     = "./pkg/workflow/agent"
	agentTurnGo  = "pkg/workflow/agent/turn.go"
	agentReplyGo = "pkg/workflow/agent/reply.go"
)

// agents lists the guards between a model's reply and an effect.
func agents() []mutant {
	return []mutant{
		{
			"agent: lost reply", "a takeover sends a committed request again without counting it",
			[]edit{{file: agentTurnGo, old: "if !mine {", new: "if false {"}},
			test{agentPkg, "TestTakeoverCountsARequestWithoutAReply"},
		},
		{
			"agent: repeated call", "a call that a reply lists twice runs twice",
			[]edit{{file: agentReplyGo, old: "seen[key] = true", new: "seen[key] = false"}},
			test{agentPkg, "TestCallsAreIdentifiedByPositionNotByProviderID"},
		},
		{
			"agent: truncated call", "arguments that were cut off are sent",
			[]edit{{file: agentReplyGo, old: "case truncated && i == len(calls)-1:", new: "case truncated && i < 0:"}},
			test{agentPkg, "TestInvalidCallsGoBackToTheModelUnsent"},
		},
		{
			"agent: approval", "a sub-agent calls a tool without its parent's approval",
			[]edit{{file: "pkg/workflow/agent/input.go", old: "slices.Concat(sub.Approve, in.Approve)", new: "slices.Clone(sub.Approve)"}},
			test{agentPkg, "TestSubAgentInheritsApprovalAndCountsTowardTheUsage"},
		},
	}
}
