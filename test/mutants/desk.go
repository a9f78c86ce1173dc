package main

// desk: what a person may do about a doubt.
func desk() []mutant {
	const deskSQL = "migrations/functions/desk.sql"
	word := store("TestAPersonsWordSendsADoubtOnceMoreAndCountsForOneSend")
	refused := store("TestNobodyAuthorisesAResendOfWhatMustNotBeSent")
	settled := store("TestWhatIsSettledStaysInDoubtAndAlarmsNobody")
	return []mutant{
		{
			"authorised re-send: single use", "one word of a person's sends an operation again and again",
			[]edit{{file: deskSQL, old: "j.operation_id = p_id AND j.revision = p_revision AND j.entry > 0", new: "j.operation_id = p_id AND j.entry > 0"}},
			word,
		},
		{
			"authorised re-send: second effect", "a tool is called twice and nobody has accepted a second effect",
			[]edit{{file: deskSQL, old: "    WHEN NOT p_accept_duplicate AND", through: "must be accepted'\n"}},
			word,
		},
		{
			"authorised re-send: revision", "a person has something sent again that has moved on since",
			[]edit{{file: deskSQL, in: "FUNCTION leasehold.authorize_resend(", old: "v_op.revision <> p_revision", new: "false"}},
			refused,
		},
		{
			"authorised re-send: known effect", "what is known to exist is sent again",
			[]edit{{file: deskSQL, old: "    WHEN seen_succeeded(p_id) THEN 'the effect is known to exist'\n"}},
			refused,
		},
		{
			"authorised re-send: another's key", "a key is sent again that belongs to another request",
			[]edit{{file: deskSQL, old: "    WHEN last_basis(p_id) = 'key_conflict' THEN", through: "another request'\n"}},
			refused,
		},
		{
			"authorised re-send: in hand", "a person's word is put away by a reconciler that did not see it",
			[]edit{{file: deskSQL, old: "    WHEN v_op.reconcile_until > v_at THEN", through: "in a moment'\n"}},
			refused,
		},
		{
			"settlement: by what succeeded", "a doubt is settled by what has not happened",
			[]edit{{file: deskSQL, old: " AND c.status = 'succeeded')", new: ")"}},
			settled,
		},
		{
			"settlement: not sent again", "what was made good is sent again",
			[]edit{{file: deskSQL, in: "FUNCTION leasehold.authorize_resend(", old: "    WHEN v_op.settled_at IS NOT NULL THEN 'it is marked compensated'\n"}},
			settled,
		},
		{
			"authorised re-send: second person", "one person has sent again what takes two",
			[]edit{{file: deskSQL, in: "FUNCTION leasehold.authorize_resend(", old: "IF v_second <> 'takes_effect' THEN", new: "IF false THEN"}},
			store("TestWhatTwoPeopleMustDecideIsNeitherSentAgainNorSettledByOne"),
		},
		{
			"settlement: second person", "one person settles what takes two",
			[]edit{{file: deskSQL, in: "FUNCTION leasehold.settle_operation(", old: "IF v_second <> 'takes_effect' THEN", new: "IF false THEN"}},
			store("TestWhatTwoPeopleMustDecideIsNeitherSentAgainNorSettledByOne"),
		},
		{
			"query now: in hand", "a doubt is taken out of a reconciler's hands",
			[]edit{
				{file: deskSQL, old: "      AND (o.reconcile_until IS NULL OR o.reconcile_until <= now())\n    ORDER BY", new: "    ORDER BY"},
				{file: deskSQL, old: " AND (o.reconcile_until IS NULL OR o.reconcile_until <= v_at)\n    AND (o.next_attempt_at IS NULL OR o.next_attempt_at > v_at);", new: "\n    AND (o.next_attempt_at IS NULL OR o.next_attempt_at > v_at);"},
			},
			store("TestManyDoubtsAreAskedAboutNowAndNothingElseIsDoneToThem"),
		},
	}
}
