package store_test

import (
	"cmp"
	"encoding/json"
	"errors"
	"strings"
	"testing"
	"time"

	"github.com/leasehold/leasehold/internal/db/dbquery"
	"github.com/leasehold/leasehold/pkg/protocol"
	"github.com/leasehold/leasehold/pkg/store"
)

const twoAttempts = `{"class":"operation_query","query":true,"absence_is_proof":true,"attempts":2,"max_request_ms":0}`

// foundNothing records that the query of a round has found no effect.
func (b *bundle) foundNothing(d store.Doubt) {
	b.t.Helper()
	_, err := dbquery.RecordAbsence(b.ctx, b.reconciler, d.Claim, d.TakenAt, json.RawMessage(`{"reason":"a test","asked":"absent"}`))
	b.noError(err)
}

// nextRound ends a round with the given basis, and starts another once no attempt can act.
func (b *bundle) nextRound(d store.Doubt, claim protocol.Claim, basis string) store.Doubt {
	b.t.Helper()
	b.resolve(d, claim, protocol.OperationUnknown, "", basis)
	b.awaitLastSender(claim.OperationID)
	return b.take(d.Tool)
}

func TestAbsentCallIsResentOnlyWithAFreshProof(t *testing.T) {
	t.Parallel()
	proven := func(b *bundle, d *store.Doubt) { b.foundNothing(*d) }
	resent := func(basis string) func(*bundle, *store.Doubt) {
		return func(b *bundle, d *store.Doubt) {
			b.foundNothing(*d)
			*d = b.nextRound(*d, b.grantResend(*d, time.Millisecond), basis)
			b.foundNothing(*d)
		}
	}
	with := func(old, replacement string) string { return strings.Replace(twoAttempts, old, replacement, 1) }
	for name, c := range map[string]struct {
		capabilities string
		before       func(*bundle, *store.Doubt)
		allowed      bool
	}{
		"proven":                  {before: proven, allowed: true},
		"after an unsent attempt": {before: resent("not_sent"), allowed: true},
		"a third of three":        {with(":2", ":3"), resent("unknown"), true},
		"a third of two":          {before: resent("unknown")},
		"after a rejection":       {with(":2", ":3"), resent("rejected"), false},
		"without attempts":        {with(`"attempts":2,`, ""), proven, false},
		"absence is no proof":     {with(`"absence_is_proof":true,`, ""), proven, false},
		"before it has settled":   {with("{", `{"settle_ms":600000,`), proven, false},
		"without a query":         {before: func(*bundle, *store.Doubt) {}},
		"a query that began early": {before: func(b *bundle, d *store.Doubt) {
			d.TakenAt = d.FirstSentAt
			b.foundNothing(*d)
		}},
		"an earlier round's proof": {before: func(b *bundle, d *store.Doubt) {
			b.foundNothing(*d)
			*d = b.nextRound(*d, d.Claim, "unknown")
		}},
		"a reconciler without attempts": {before: func(b *bundle, d *store.Doubt) {
			b.text(`INSERT INTO leasehold.operation_senders (operation_id, contract, differs, query_differs, promises)
				VALUES ($1, '', false, false, '{"absence_is_proof":true}') RETURNING operation_id`, string(d.Claim.OperationID))
			b.foundNothing(*d)
		}},
		"a new approval rule": {before: func(b *bundle, d *store.Doubt) {
			b.reportTools("new", toolRules{"pay": {Approval: true}})
			b.foundNothing(*d)
		}},
		"lost history": {before: func(b *bundle, d *store.Doubt) {
			b.foundNothing(*d)
			b.loseHistory()
		}},
		"an ended run": {before: func(b *bundle, d *store.Doubt) {
			b.foundNothing(*d)
			b.cancel(d.RunID)
		}},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			b := setup(t)
			b.unknown(b.running(), "pay", cmp.Or(c.capabilities, twoAttempts), "unknown")
			d := b.take("pay")
			c.before(b, &d)
			_, err := b.reconciler.GrantResend(b.ctx, d.Claim, protocol.NewCallID(), ttl)
			if c.allowed != (err == nil) || err != nil && !errors.Is(err, protocol.ErrNotAllowed) {
				t.Errorf("grant: %v", err)
			}
		})
	}
}

func TestLateSuccessVoidsAProofOfAbsence(t *testing.T) {
	t.Parallel()
	b := setup(t)
	_, claim, _ := b.expiredClaim(twoAttempts)
	d := b.take(claim.Tool)
	b.foundNothing(d)
	b.complete(result(claim, protocol.OperationSucceeded))
	if _, err := b.reconciler.GrantResend(b.ctx, d.Claim, protocol.NewCallID(), ttl); !errors.Is(err, protocol.ErrNotAllowed) {
		t.Errorf("grant: %v", err)
	}
}

func TestProofOfAbsenceCoversNoLaterAttempt(t *testing.T) {
	t.Parallel()
	b := setup(t)
	_, claim, _ := b.expiredClaim(twoAttempts)
	d := b.take(claim.Tool)
	b.foundNothing(d)
	d = b.nextRound(d, b.grantResend(d, time.Millisecond), "unknown")
	late := result(claim, protocol.OperationFailedFinal)
	late.Basis = "rejected"
	b.complete(late)
	if err := b.conclude(resolutionOf(d, d.Claim, protocol.OperationFailedFinal, "late_response", "rejected")); !errors.Is(err, protocol.ErrNotAllowed) {
		t.Errorf("the first attempt's rejection: %v", err)
	}
}

func TestSenderOfALongCallEndsItsWindow(t *testing.T) {
	t.Parallel()
	b := setup(t)
	for tool, c := range map[string]struct {
		evidence string
		want     time.Duration
	}{
		"unrecorded": {`{}`, 40 * time.Minute},
		"recorded":   {`{"window":{"left_ms":900000,"max_request_ms":600000}}`, 15 * time.Minute},
		"too-short":  {`{"window":{"left_ms":60000,"max_request_ms":600000}}`, 10 * time.Minute},
		"beyond":     {`{"window":{"left_ms":3600000,"max_request_ms":600000}}`, 40 * time.Minute},
		"outdated":   {`{"window":{"left_ms":300000,"max_request_ms":60000}}`, 40 * time.Minute},
	} {
		b.running().plan(tool, tool, `{"class":"none","max_request_ms":600000}`)
		r := result(b.claim(tool, 1, 30*time.Minute)[0], protocol.OperationUnknown)
		r.Evidence = json.RawMessage(c.evidence)
		b.noError(b.complete(r).Err)
		if got := b.take(tool).ResendAfter; got > c.want || got < c.want-time.Minute {
			t.Errorf("%s: a resend waits %s, want %s", tool, got, c.want)
		}
	}
}

// After a clock jump, the reconciler waits for SinceSend + SettleLeft on its own clock before it takes absence as proof.
func TestClockSetBackDuringALongCallDoesNotShortenItsWindow(t *testing.T) {
	t.Parallel()
	b := setup(t)
	b.running().plan("s", "long", `{"class":"none","max_request_ms":600000}`)
	r := result(b.claim("long", 1, 30*time.Minute)[0], protocol.OperationUnknown)
	r.Evidence = json.RawMessage(`{"window":{"left_ms":900000,"max_request_ms":600000}}`)
	b.noError(b.complete(r).Err)
	b.asSuperuser(`BEGIN; SET LOCAL session_replication_role = replica;
	  UPDATE leasehold.operation_journal SET created_at = created_at - interval '14 minutes' WHERE kind = 'result'; COMMIT`)
	if d := b.take("long"); min(d.SinceSend+d.SettleLeft, d.ResendAfter) < 14*time.Minute {
		t.Errorf("absence is proof %s after the send, and a resend waits %s; want 15 minutes", d.SinceSend+d.SettleLeft, d.ResendAfter)
	}
}

func TestOutageEndsWithASuccessOrWithoutNewPauses(t *testing.T) {
	t.Parallel()
	b := setup(t)
	id := b.unknown(b.running(), "find", `{"class":"none","read_only":true}`, "unknown")
	expect := func(when string, want bool) {
		t.Helper()
		if got, err := dbquery.ReadAttempts(b.ctx, b.reconciler, id); err != nil || got.InOutage != want {
			t.Errorf("%s: %+v, %v", when, got, err)
		}
	}
	endPause := func(ago string) {
		b.text(`UPDATE leasehold.tool_state SET paused_until = now() - $1::text::interval RETURNING tool_name`, ago)
	}
	expect("at first", false)
	b.noError(b.dispatcher.PauseTool(b.ctx, "find", time.Hour, "calls fail"))
	expect("in a pause", true)
	b.noError(dbquery.MarkSuspects(b.ctx, b.dispatcher, "find", ""))
	endPause("4 minutes")
	expect("long after it", false)
	endPause("10 seconds")
	expect("before a probe", true)
	b.running().plan("find", "find", classNone)
	b.noError(b.complete(result(b.claim("find", 1, ttl)[0], protocol.OperationSucceeded)).Err)
	expect("after a probe's success", false)
}
