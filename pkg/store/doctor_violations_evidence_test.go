package store_test

import (
	"encoding/json"

	"github.com/leasehold/leasehold/pkg/protocol"
	"github.com/leasehold/leasehold/pkg/store"
)

func sendViolations() []violation {
	lateClaim := []string{
		setEntry("claim", `created_at = clock_timestamp()`),
		`UPDATE leasehold.tool_operations o SET first_send_at = j.created_at, last_send_until = j.created_at + interval '1 second'
		 FROM leasehold.operation_journal j WHERE o.operation_id = @op AND j.operation_id = @op AND j.kind = 'claim'`,
	}
	return []violation{
		{code: "claim-not-expired", make: onDispatching, subject: "op", sql: append(redate(`created_at - interval '30 minutes'`),
			setEntry("claim", `created_at = now() - interval '20 minutes'`),
			setOp(`first_send_at = now() - interval '20 minutes', dispatch_until = now() - interval '10 minutes', last_send_until = now() - interval '10 minutes'`),
		)},
		{code: "send-before-row", make: onSucceeded, subject: "op", sql: redate(`first_send_at + interval '1 millisecond'`)},
		{code: "send-window", name: "a longer one", make: onSucceeded, subject: "op", sql: []string{setOp(`last_send_until = last_send_until + interval '2 hours'`)}},
		{code: "send-window", name: "over before it began", make: onSucceeded, subject: "op", sql: []string{setOp(`last_send_until = first_send_at`)}},
		{code: "send-window", name: "another beginning", make: onSucceeded, subject: "op", sql: []string{setOp(`first_send_at = first_send_at + interval '1 second'`)}},
		{code: "send-window", name: "a claim of another length", make: onDispatching, subject: "op", sql: []string{setOp(`dispatch_until = dispatch_until + interval '1 second'`)}},
		{code: "claim-after-retry", make: onRetried, subject: "op", sql: lateClaim},
		{code: "claim-after-end", make: onSent, subject: "op", sql: []string{
			`UPDATE leasehold.run_journal SET created_at = created_at - interval '1 minute'` + ofRun + ` AND kind = 'cancel'`,
		}},
		{code: "claim-after-end", name: "a completion", make: onSucceeded, subject: "op", sql: []string{
			`UPDATE leasehold.run_journal SET created_at = created_at - interval '1 minute'` + ofRun + ` AND kind = 'complete'`,
		}},
		{code: "claim-after-end", name: "a failure, retried later", make: onRetried, subject: "op", sql: []string{
			`UPDATE leasehold.run_journal SET created_at = created_at - interval '1 minute'` + ofRun + ` AND kind = 'fail'`,
		}},
		{code: "resend-too-early", name: "after a send", make: func(b *bundle) spot { return b.resent() }, subject: "op", sql: []string{
			setOp(`capabilities = capabilities || '{"max_request_ms":3600000}'`),
		}},
		{code: "resend-too-early", name: "inside an expired claim", make: func(b *bundle) spot { return b.resent() }, subject: "op", sql: []string{
			setEntry("expire", `evidence = jsonb_build_object('dispatch_until', now() + interval '1 minute')`),
		}},
		{code: "resend-too-early", name: "a cancellation", make: func(b *bundle) spot { return b.cancelledRemotely() }, subject: "op", sql: []string{
			setOp(`capabilities = capabilities || '{"max_request_ms":3600000}'`),
		}},
		{code: "cancel-not-allowed", name: "not declared", make: func(b *bundle) spot { return b.cancelledRemotely() }, subject: "op", sql: []string{
			setOp(`capabilities = capabilities - 'on_cancel'`),
		}},
		{code: "cancel-not-allowed", name: "of a live run", make: func(b *bundle) spot { return b.resent() }, subject: "op", sql: []string{
			`UPDATE leasehold.operation_journal SET kind = 'ask_cancel' WHERE operation_id = @op AND kind = 'resend'`,
			setOp(`attempts = attempts - 1, capabilities = capabilities || '{"on_cancel":"cancel"}'`),
		}},
		{code: "resend-not-allowed", name: "class none", make: func(b *bundle) spot { return b.resent() }, subject: "op", sql: []string{
			setOp(`capabilities = capabilities || '{"class":"none"}'`),
		}},
		{code: "resend-not-allowed", name: "retention over", make: func(b *bundle) spot { return b.resent() }, subject: "op", sql: []string{
			setOp(`capabilities = capabilities || '{"retention_ms":1}'`),
		}},
		{code: "resend-not-allowed", name: "retention unknown", make: func(b *bundle) spot { return b.resent() }, subject: "op", sql: []string{
			setOp(`capabilities = capabilities - 'retention_ms'`),
		}},
	}
}

func evidenceViolations() []violation {
	return []violation{
		{code: "success-without-evidence", name: "another basis", make: onSucceeded, subject: "op", sql: []string{setEntry("result", `basis = 'unknown'`)}},
		{code: "success-without-evidence", name: "untrusted", make: onSucceeded, subject: "op", sql: []string{setEntry("result", `trusted = false`)}},
		{code: "success-without-evidence", name: "no result", make: onSucceeded, subject: "op", sql: []string{setOp(`result = NULL`)}},
		{code: "success-without-evidence", name: "only a late response", make: onSucceeded, subject: "op", sql: []string{
			insertEvidence + `owner FROM leasehold.operation_journal` + ofOp + ` AND kind = 'claim'`, setEntry("result", `basis = 'unknown'`),
		}},
		{code: "success-without-evidence", name: "another transition's", make: func(b *bundle) spot { return b.resent() }, subject: "op", sql: []string{
			setEntry("resolve", `basis = 'unknown'`), setEntry("expire", `basis = 'succeeded'`),
		}},
		{code: "failure-without-fact", name: "unknown basis", make: onRejected, subject: "op", sql: []string{setEntry("result", `basis = 'unknown'`)}},
		{code: "failure-without-fact", name: "absence is no proof", make: func(b *bundle) spot { return b.absent() }, subject: "op", sql: []string{
			setOp(`capabilities = capabilities - 'absence_is_proof'`),
		}},
		{code: "failure-without-fact", name: "absence before it settled", make: func(b *bundle) spot { return b.absent() }, subject: "op", sql: []string{
			setOp(`capabilities = capabilities || '{"settle_ms":60000}'`),
		}},
		{code: "failure-without-fact", name: "decided while a request could be in flight", make: onDecided, subject: "op", sql: []string{
			setOp(`capabilities = capabilities || '{"max_request_ms":60000}'`),
		}},
		{code: "failure-without-fact", name: "not executed, without the sender's record", make: func(b *bundle) spot { return b.absent() }, subject: "op", sql: []string{
			setEntry("resolve", `basis = 'not_executed'`),
		}},
		{code: "failure-without-fact", name: "one attempt may have acted", make: func(b *bundle) spot { return b.refused() }, subject: "op", also: "resend-not-allowed", sql: []string{
			setEntry("result", `basis = 'unknown'`),
		}},
		{code: "failure-without-fact", name: "on another basis", make: func(b *bundle) spot { return b.refused() }, subject: "op", sql: []string{
			setEntry("resolve", `basis = 'unknown'`),
		}},
		{code: "failure-with-unexplained-attempt", make: func(b *bundle) spot { return b.resent() }, subject: "op", sql: []string{
			setOp(`status = 'failed_final'`), setEntry("resolve", `to_status = 'failed_final', basis = 'rejected'`),
		}},
		{code: "failure-against-evidence", name: "of a refusal", make: onRejected, subject: "op", sql: []string{insertEvidence + `owner FROM leasehold.operation_journal` + ofOp + ` AND kind = 'claim'`}},
		{code: "failure-against-evidence", name: "of an operator's decision", make: onDecided, subject: "op", sql: []string{insertEvidence + `owner FROM leasehold.operation_journal` + ofOp + ` AND kind = 'claim'`}},
		{code: "trusted-without-claim", name: "evidence", make: onSucceeded, subject: "op", sql: []string{insertEvidence + `'other-owner' FROM leasehold.operation_journal` + ofOp + ` AND kind = 'claim'`}},
		{code: "trusted-without-claim", name: "a result", make: onSucceeded, subject: "op", sql: []string{setEntry("result", `owner = 'other-owner'`)}},
		{code: "trusted-without-claim", name: "for another claim", make: onSucceeded, subject: "op", sql: []string{setEntry("result", `claim_revision = 7`)}},
		{code: "trusted-without-claim", name: "an expiry", make: onUnknown, subject: "op", sql: []string{setEntry("expire", `owner = 'other-owner'`)}},
		{code: "callback-without-message", name: "untrusted", make: func(b *bundle) spot { return b.calledBack() }, subject: "op", sql: []string{setEntry("evidence", `trusted = false`)}},
		{code: "callback-without-message", name: "of another end", make: func(b *bundle) spot { return b.calledBack() }, subject: "op", sql: []string{setEntry("evidence", `to_status = 'failed_final'`)}},
		{code: "callback-without-message", name: "a late response", make: func(b *bundle) spot { return b.calledBack() }, subject: "op", also: "trusted-without-claim", sql: []string{setEntry("evidence", `message = NULL`)}},
		{code: "doubt-forgotten", make: onUnknown, subject: "op", sql: []string{setOp(`next_attempt_at = NULL`)}},
		{code: "doubt-old", make: onUnknown, subject: "op", sql: []string{setOp(`unknown_since = now() - interval '1 hour'`)}},
		{code: "doubt-old", name: "in manual review", make: onUnknown, subject: "op", also: "doubt-for-person", sql: []string{
			setOp(`unknown_since = now() - interval '1 hour', attention = 'look', next_attempt_at = NULL`),
		}},
		{code: "doubt-for-person", make: onUnknown, subject: "op", sql: []string{setOp(`attention = 'look'`)}},
		{code: "contradiction", make: func(b *bundle) spot {
			c, s := b.decided()
			b.respondLate(c, protocol.OperationSucceeded)
			// Acknowledge the contradiction. The violation deletes this audit entry.
			b.plant(s, `INSERT INTO leasehold.audit_log (actor, database_role, action, operation_id) VALUES ('ann', 'x', 'acknowledge', @op)`)
			return s
		}, subject: "op", sql: []string{`DELETE FROM leasehold.audit_log` + ofOp + ` AND action = 'acknowledge'`}},
		{code: "decided-by-one", make: onDecidedByTwo, subject: "op", also: "act-unaudited", sql: []string{
			setEntry("propose", `evidence = evidence || '{"actor":"Bob"}'`),
		}},
		{code: "act-unaudited", make: onDecidedByTwo, subject: "op", sql: []string{`DELETE FROM leasehold.audit_log` + ofOp + ` AND action = 'propose'`}},
		{code: "evidence-of-nothing", wholeOnly: true, make: func(b *bundle) spot {
			c, s := b.decided()
			r := result(c, protocol.OperationSucceeded)
			r.Claim.Owner, r.Evidence = protocol.NewOwner(), json.RawMessage(`{}`)
			if err := b.dispatcher.RecordEvidence(b.ctx, []store.OperationResult{r}); err != nil {
				b.t.Fatal(err)
			}
			return s
		}, subject: "lost", sql: []string{setEntry("evidence", `operation_id = 'lost'`)}},
	}
}
