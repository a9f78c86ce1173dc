package spec

import "github.com/leasehold/leasehold/pkg/tools"

// scenarios lists what is checked. A claim and max_request last one tick, unless they are given.
func scenarios() []*scenario {
	type caps = tools.Capabilities
	var (
		none     = caps{Class: tools.ClassNone}
		query    = caps{Class: tools.ClassOperationQuery, Query: true}
		proof    = caps{Class: tools.ClassOperationQuery, Query: true, AbsenceIsProof: true}
		attempts = caps{Class: tools.ClassOperationQuery, Query: true, AbsenceIsProof: true, Attempts: 2}

		key         = caps{Class: tools.ClassIdempotencyKey}
		keyFirst    = caps{Class: tools.ClassIdempotencyKey, KeyCheckedFirst: true, OnCancel: tools.OnCancelComplete}
		keyAttempts = caps{Class: tools.ClassIdempotencyKey, Query: true, AbsenceIsProof: true, Attempts: 2}
		keyCancel   = caps{Class: tools.ClassIdempotencyKey, Cancel: true, OnCancel: tools.OnCancelCancel}

		id         = caps{Class: tools.ClassDeterministicID, Query: true}
		idCancel   = caps{Class: tools.ClassDeterministicID, Query: true, Cancel: true, OnCancel: tools.OnCancelCancel}
		idComplete = caps{Class: tools.ClassDeterministicID, Query: true, AbsenceIsProof: true, OnCancel: tools.OnCancelComplete}

		resumable = caps{Class: tools.ClassDeterministicID, KeyCheckedFirst: true, OnCancel: tools.OnCancelComplete, HeartbeatMS: 60_000}
	)
	repeatable := func(c caps) caps {
		c.Repeatable = true
		return c
	}
	list := []*scenario{
		{name: "none", Capabilities: none},
		{name: "query", Capabilities: query},
		{name: "proof", Capabilities: proof, settle: 1},
		{name: "attempts", Capabilities: attempts, settle: 1},
		{name: "long-call", Capabilities: attempts, claim: 3, maxRequest: 2},
		{name: "key", Capabilities: key, retention: 7},
		{name: "key-first", Capabilities: keyFirst, retention: 5},
		{name: "key-slow", Capabilities: key, maxRequest: 3, retention: 9},
		{name: "key-attempts", Capabilities: keyAttempts, retention: 5},
		{name: "key-cancel", Capabilities: keyCancel, retention: 5},
		{name: "id", Capabilities: id},
		{name: "id-cancel", Capabilities: idCancel, settle: 1},

		{name: "ambiguous", Capabilities: key, isAmbiguous: true, retention: 5},

		{name: "read", Capabilities: caps{Class: tools.ClassNone, ReadOnly: true}},

		{name: "resumable", Capabilities: resumable, hasUndo: true},
		{name: "resumable-long", Capabilities: resumable, claim: 2},

		{name: "repeatable", Capabilities: repeatable(none), hasUndo: true},
		{name: "repeatable-long", Capabilities: repeatable(none), claim: 3, maxRequest: 2},
		{name: "repeatable-proof", Capabilities: repeatable(proof), settle: 1},
		{name: "repeatable-job", Capabilities: repeatable(query), hasJobs: true, saysAccepted: true},
		{name: "repeatable-key", Capabilities: repeatable(key), retention: 5},
		{name: "repeatable-key-first", Capabilities: repeatable(keyFirst), hasUndo: true, retention: 5},
		{name: "repeatable-key-cancel", Capabilities: repeatable(keyCancel), retention: 5},
		{name: "repeatable-id", Capabilities: repeatable(id), hasUndo: true},
		{name: "repeatable-resumable", Capabilities: repeatable(resumable), hasUndo: true},

		{name: "job-attempts", Capabilities: attempts, hasJobs: true, saysAccepted: true},
		{name: "job-proof", Capabilities: proof, hasJobs: true, settle: 1},
		{name: "job-key", Capabilities: key, hasJobs: true, retention: 5},
		{name: "job-id", Capabilities: id, hasJobs: true, saysAccepted: true},
		{name: "job-id-cancel", Capabilities: idCancel, hasJobs: true, saysAccepted: true},
		{name: "job-cancel", Capabilities: idCancel, hasJobs: true},

		{name: "undo-key", Capabilities: keyFirst, hasUndo: true, retention: 5},
		{name: "undo-id", Capabilities: id, hasUndo: true},
		{name: "undo-job", Capabilities: idComplete, hasUndo: true, hasJobs: true, saysAccepted: true},

		{name: "again-proof", Capabilities: proof, makesAgain: true, settle: 1},
		{name: "again-key", Capabilities: keyAttempts, makesAgain: true, retention: 5},

		{name: "approval-none", Capabilities: none, rule: approvalRule},
		{name: "approval-attempts", Capabilities: keyAttempts, rule: approvalRule, retention: 5},

		{name: "once-none", Capabilities: none, rule: onceWithinRule, onceWithin: never},
		{name: "once-attempts", Capabilities: attempts, rule: onceWithinRule, onceWithin: never},
		{name: "once-key", Capabilities: key, rule: onceWithinRule, onceWithin: never, retention: 5},
		{name: "once-repeatable", Capabilities: repeatable(none), rule: onceWithinRule, onceWithin: never},
		{name: "once-window", Capabilities: query, rule: onceWithinRule, onceWithin: 2},
		{name: "once-undo", Capabilities: query, rule: onceWithinRule, onceWithin: never, hasUndo: true},
	}
	for _, s := range list {
		s.fillTimes()
	}
	return list
}

func (s *scenario) fillTimes() {
	s.claim, s.maxRequest = max(s.claim, 1), max(s.maxRequest, 1)
	s.MaxRequestMS = s.maxRequest.duration().Milliseconds()
	s.SettleMS = s.settle.duration().Milliseconds()
	s.RetentionMS = s.retention.duration().Milliseconds()
}

// bounds is the largest number of faults in one behaviour.
type bounds struct{ oneTask, twoTasks int }

func (b bounds) of(s *scenario) int {
	if s.Repeatable { // overlapping attempts have so many states that a further fault would need tens of gigabytes
		b = bounds{min(b.oneTask, 5), min(b.twoTasks, 2)}
	}
	if s.callCount() > 1 && !s.makesAgain { // calls that follow each other have few states together
		return b.twoTasks
	}
	return b.oneTask
}
