package tools_test

import (
	"math"
	"strings"
	"testing"
	"time"

	"pgregory.net/rapid"

	"github.com/leasehold/leasehold/pkg/tools"
)

// The columns of the decision table: a typical declaration of each class.
const (
	keyQuery = iota // idempotency key, can be queried
	keyOnly         // idempotency key, no query
	nameID          // deterministic id
	byQuery         // operation query
	nothing         // none
	columns
)

func column(i int) tools.Capabilities {
	c := tools.Capabilities{MaxRequestMS: 30_000}
	switch i {
	case keyQuery:
		c.Class, c.Query, c.RetentionMS = tools.ClassIdempotencyKey, true, 86_400_000
	case keyOnly:
		c.Class, c.RetentionMS = tools.ClassIdempotencyKey, 86_400_000
	case nameID:
		c.Class, c.Query = tools.ClassDeterministicID, true
	case byQuery:
		c.Class, c.Query, c.SettleMS = tools.ClassOperationQuery, true, 6_000
	case nothing:
		c.Class = tools.ClassNone
	}
	return c
}

const (
	query   = tools.ActionQuery
	poll    = tools.ActionPoll
	resend  = tools.ActionResend
	cancel  = tools.ActionCancel
	wait    = tools.ActionWait
	person  = tools.ActionPerson
	succeed = tools.ActionConcludeSucceeded
	fail    = tools.ActionConcludeFailed
	never   = "" // the situation cannot occur for this class
)

type situation struct {
	name  string
	facts func(*tools.Facts)
	caps  func(*tools.Capabilities)
	want  [columns]tools.Action
}

// situations lists every kind of evidence for an unknown operation. Each starts from a live run
// with one old attempt, well within retention and not yet queried.
func situations() []situation {
	asked := func(k tools.Kind) func(*tools.Facts) { return func(f *tools.Facts) { f.Asked = k } }
	basis := func(k tools.Kind) func(*tools.Facts) { return func(f *tools.Facts) { f.Basis = k } }
	ended := func(more func(*tools.Facts)) func(*tools.Facts) {
		return func(f *tools.Facts) { more(f); f.RunLive = false }
	}
	early := func(more func(*tools.Facts)) func(*tools.Facts) {
		return func(f *tools.Facts) { more(f); f.ResendAfter = 20 * time.Second }
	}
	forgotten := func(more func(*tools.Facts)) func(*tools.Facts) {
		return func(f *tools.Facts) { more(f); f.RetentionLeft = 0 }
	}
	again := func(more func(*tools.Facts)) func(*tools.Facts) {
		return func(f *tools.Facts) { more(f); f.CoversAll = false }
	}
	proof := func(c *tools.Capabilities) { c.AbsenceIsProof = c.Query }
	complete := func(c *tools.Capabilities) { c.OnCancel = tools.OnCancelComplete }
	readOnly := func(c *tools.Capabilities) { c.ReadOnly = true }
	callsBack := func(c *tools.Capabilities) { c.CallsBack = true }
	polls := func(c *tools.Capabilities) { c.Polls = true }
	cancels := func(c *tools.Capabilities) { c.OnCancel, c.Cancel = tools.OnCancelCancel, true }
	authorized := func(more func(*tools.Facts)) func(*tools.Facts) {
		return func(f *tools.Facts) { more(f); f.Authorized = true }
	}
	cancelled := func(k tools.Kind) func(*tools.Facts) {
		return func(f *tools.Facts) { f.Cancelled, f.RunLive = k, false }
	}
	cancelling := func(more func(*tools.Facts)) func(*tools.Facts) {
		return func(f *tools.Facts) { more(f); f.Cancelling, f.RunLive = true, false }
	}

	return []situation{
		// Outcomes of the call.
		{"no evidence", basis(""), nil, [columns]tools.Action{query, resend, query, query, person}},
		{"no response", basis(tools.Unknown), nil, [columns]tools.Action{query, resend, query, query, person}},
		{"no response, attempt may be in flight", early(basis(tools.Unknown)), nil, [columns]tools.Action{query, wait, query, query, person}},
		{"no response, key expired", forgotten(basis(tools.Unknown)), nil, [columns]tools.Action{query, person, query, query, person}},
		{"no response, run ended", ended(basis(tools.Unknown)), nil, [columns]tools.Action{query, person, query, query, person}},
		{"no response, run ended, on_cancel=complete", ended(basis(tools.Unknown)), complete, [columns]tools.Action{query, resend, query, query, person}},
		{"no response, read-only", basis(tools.Unknown), readOnly, [columns]tools.Action{resend, resend, resend, resend, resend}},
		{"no response, read-only, attempt may be in flight", early(basis(tools.Unknown)), readOnly, [columns]tools.Action{resend, resend, resend, resend, resend}},
		{"no response, read-only, run ended", ended(basis(tools.Unknown)), readOnly, [columns]tools.Action{fail, fail, fail, fail, fail}},

		{"not sent", basis(tools.NotSent), nil, [columns]tools.Action{resend, resend, resend, resend, resend}},
		{"not sent, too early to resend", early(basis(tools.NotSent)), nil, [columns]tools.Action{wait, wait, wait, wait, wait}},
		{"not sent, key expired", forgotten(basis(tools.NotSent)), nil, [columns]tools.Action{resend, resend, resend, resend, resend}},
		{"not sent, run ended", ended(basis(tools.NotSent)), nil, [columns]tools.Action{fail, fail, fail, fail, fail}},
		{"not sent, run ended, on_cancel=complete", ended(basis(tools.NotSent)), complete, [columns]tools.Action{resend, resend, resend, resend, resend}},
		{"second attempt not sent, first unknown", again(basis(tools.NotSent)), nil, [columns]tools.Action{query, resend, query, query, person}},
		{"second attempt not sent, first unknown, run ended", ended(again(basis(tools.NotSent))), nil, [columns]tools.Action{query, person, query, query, person}},

		{"not executed", basis(tools.NotExecuted), nil, [columns]tools.Action{resend, resend, resend, resend, resend}},
		{
			"not executed, retry delay pending",
			func(f *tools.Facts) { f.Basis, f.RetryAfter = tools.NotExecuted, time.Minute }, nil,
			[columns]tools.Action{wait, wait, wait, wait, wait},
		},
		{"not executed, run ended", ended(basis(tools.NotExecuted)), nil, [columns]tools.Action{fail, fail, fail, fail, fail}},
		{"second attempt not executed, first unknown", again(basis(tools.NotExecuted)), nil, [columns]tools.Action{query, resend, query, query, person}},

		{"in progress", basis(tools.InProgress), nil, [columns]tools.Action{poll, resend, poll, poll, person}},
		{"in progress, attempt may be in flight", early(basis(tools.InProgress)), nil, [columns]tools.Action{poll, wait, poll, poll, person}},
		{"in progress, key expired", forgotten(basis(tools.InProgress)), nil, [columns]tools.Action{poll, person, poll, poll, person}},
		{"in progress, run ended", ended(basis(tools.InProgress)), nil, [columns]tools.Action{poll, person, poll, poll, person}},
		{"in progress, tool calls back", basis(tools.InProgress), callsBack, [columns]tools.Action{poll, wait, poll, poll, wait}},
		{"in progress, tool calls back, run ended", ended(basis(tools.InProgress)), callsBack, [columns]tools.Action{poll, wait, poll, poll, wait}},
		{"in progress, tool polls", basis(tools.InProgress), polls, [columns]tools.Action{poll, poll, poll, poll, poll}},
		{"in progress, tool polls, run ended", ended(basis(tools.InProgress)), polls, [columns]tools.Action{poll, poll, poll, poll, poll}},
		{"no response, tool polls", basis(tools.Unknown), polls, [columns]tools.Action{query, resend, query, query, person}},

		{"key conflict", basis(tools.KeyConflict), nil, [columns]tools.Action{person, person, person, person, person}},
		{"late success", again(basis(tools.Succeeded)), nil, [columns]tools.Action{succeed, succeed, succeed, succeed, succeed}},
		{"late rejection", basis(tools.Rejected), nil, [columns]tools.Action{fail, fail, fail, fail, fail}},
		{"second attempt rejected, first unknown", again(basis(tools.Rejected)), nil, [columns]tools.Action{query, person, query, query, person}},
		{"an earlier query found nothing", basis(tools.Absent), nil, [columns]tools.Action{query, resend, query, query, person}},

		// Outcomes of this round's query.
		{"query: succeeded", asked(tools.Succeeded), nil, [columns]tools.Action{succeed, never, succeed, succeed, never}},
		{"query: rejected", asked(tools.Rejected), nil, [columns]tools.Action{fail, never, fail, fail, never}},
		{"query: in progress", asked(tools.InProgress), nil, [columns]tools.Action{wait, never, wait, wait, never}},
		{"query: key conflict", asked(tools.KeyConflict), nil, [columns]tools.Action{person, never, person, person, never}},
		{"query: no response", asked(tools.Unknown), nil, [columns]tools.Action{resend, never, wait, wait, never}},
		{"query: no response, attempt may be in flight", early(asked(tools.Unknown)), nil, [columns]tools.Action{wait, never, wait, wait, never}},
		{"query: no response, key expired", forgotten(asked(tools.Unknown)), nil, [columns]tools.Action{wait, never, wait, wait, never}},
		{"query: not sent", asked(tools.NotSent), nil, [columns]tools.Action{resend, never, wait, wait, never}},
		{"query: throttled", asked(tools.NotExecuted), nil, [columns]tools.Action{resend, never, wait, wait, never}},
		{"query: throttled, run ended", ended(asked(tools.NotExecuted)), nil, [columns]tools.Action{wait, never, wait, wait, never}},

		{"query: absent", asked(tools.Absent), nil, [columns]tools.Action{resend, never, resend, wait, never}},
		{
			"query: absent, may not be visible yet",
			func(f *tools.Facts) { f.Asked, f.SettleLeft = tools.Absent, time.Second }, proof,
			[columns]tools.Action{wait, never, wait, wait, never},
		},
		{"query: absent, attempt may be in flight", early(asked(tools.Absent)), proof, [columns]tools.Action{wait, never, wait, wait, never}},
		{"query: absent, absence is proof", asked(tools.Absent), proof, [columns]tools.Action{resend, never, resend, fail, never}},
		{"query: absent, key expired", forgotten(asked(tools.Absent)), nil, [columns]tools.Action{wait, never, resend, wait, never}},
		{"query: absent, key expired, absence is proof", forgotten(asked(tools.Absent)), proof, [columns]tools.Action{fail, never, resend, fail, never}},
		{"query: absent, run ended", ended(asked(tools.Absent)), nil, [columns]tools.Action{wait, never, wait, wait, never}},
		{"query: absent, run ended, absence is proof", ended(asked(tools.Absent)), proof, [columns]tools.Action{fail, never, fail, fail, never}},
		{
			"query: absent, second attempt rejected",
			again(func(f *tools.Facts) { f.Basis, f.Asked = tools.Rejected, tools.Absent }), nil,
			[columns]tools.Action{wait, never, wait, wait, never},
		},

		// An operator has authorized a resend.
		{"no response, resend authorized", authorized(basis(tools.Unknown)), nil, [columns]tools.Action{query, resend, query, query, resend}},
		{"no response, resend authorized, attempt may be in flight", early(authorized(basis(tools.Unknown))), nil, [columns]tools.Action{query, wait, query, query, wait}},
		{"no response, resend authorized, run ended", ended(authorized(basis(tools.Unknown))), nil, [columns]tools.Action{query, resend, query, query, resend}},
		{"no response, resend authorized, key expired", forgotten(authorized(basis(tools.Unknown))), nil, [columns]tools.Action{query, resend, query, query, resend}},
		{"in progress, resend authorized", authorized(basis(tools.InProgress)), nil, [columns]tools.Action{poll, resend, poll, poll, resend}},
		{"key conflict, resend authorized", authorized(basis(tools.KeyConflict)), nil, [columns]tools.Action{person, person, person, person, person}},
		{"late success, resend authorized", authorized(basis(tools.Succeeded)), nil, [columns]tools.Action{succeed, succeed, succeed, succeed, succeed}},
		{"query: succeeded, resend authorized", authorized(asked(tools.Succeeded)), nil, [columns]tools.Action{succeed, never, succeed, succeed, never}},
		{"query: in progress, resend authorized", authorized(asked(tools.InProgress)), nil, [columns]tools.Action{wait, never, wait, wait, never}},
		{"query: no response, resend authorized", authorized(asked(tools.Unknown)), nil, [columns]tools.Action{resend, never, resend, resend, never}},
		{"query: absent, resend authorized", authorized(asked(tools.Absent)), nil, [columns]tools.Action{resend, never, resend, resend, never}},

		// Tools with on_cancel: cancel.
		{"run live, on_cancel=cancel", basis(tools.Unknown), cancels, [columns]tools.Action{query, resend, query, query, person}},
		{"no response, run ended, on_cancel=cancel", ended(basis(tools.Unknown)), cancels, [columns]tools.Action{query, cancel, query, query, cancel}},
		{"no response, run ended, on_cancel=cancel, attempt may be in flight", early(ended(basis(tools.Unknown))), cancels, [columns]tools.Action{query, wait, query, query, wait}},
		{"not sent, run ended, on_cancel=cancel", ended(basis(tools.NotSent)), cancels, [columns]tools.Action{fail, fail, fail, fail, fail}},
		{"in progress, run ended, on_cancel=cancel", ended(basis(tools.InProgress)), cancels, [columns]tools.Action{poll, cancel, poll, poll, cancel}},
		{"key conflict, run ended, on_cancel=cancel", ended(basis(tools.KeyConflict)), cancels, [columns]tools.Action{person, person, person, person, person}},
		{"query: succeeded, run ended, on_cancel=cancel", ended(asked(tools.Succeeded)), cancels, [columns]tools.Action{succeed, never, succeed, succeed, never}},
		{"query: in progress, run ended, on_cancel=cancel", ended(asked(tools.InProgress)), cancels, [columns]tools.Action{cancel, never, cancel, cancel, never}},
		{"query: no response, run ended, on_cancel=cancel", ended(asked(tools.Unknown)), cancels, [columns]tools.Action{cancel, never, cancel, cancel, never}},
		{"query: absent, run ended, on_cancel=cancel", ended(asked(tools.Absent)), cancels, [columns]tools.Action{cancel, never, cancel, cancel, never}},
		{"cancel: cancelled", cancelled(tools.Rejected), cancels, [columns]tools.Action{fail, fail, fail, fail, fail}},
		{"cancel: too late", cancelled(tools.Succeeded), cancels, [columns]tools.Action{succeed, succeed, succeed, succeed, succeed}},
		{"cancel: in progress", cancelled(tools.InProgress), cancels, [columns]tools.Action{wait, wait, wait, wait, wait}},
		{"cancel: absent", cancelled(tools.Absent), cancels, [columns]tools.Action{wait, wait, wait, wait, wait}},
		{"cancel: no response", cancelled(tools.Unknown), cancels, [columns]tools.Action{wait, wait, wait, wait, wait}},
		{"cancel: key conflict", cancelled(tools.KeyConflict), cancels, [columns]tools.Action{person, person, person, person, person}},
		{"cancellation may be in flight", early(cancelling(basis(tools.Succeeded))), cancels, [columns]tools.Action{wait, wait, wait, wait, wait}},
		{"query during cancellation: succeeded", early(cancelling(asked(tools.Succeeded))), cancels, [columns]tools.Action{wait, never, wait, wait, never}},
		{"confirmed after cancellation request", cancelling(basis(tools.Succeeded)), cancels, [columns]tools.Action{query, person, query, query, person}},
		{"query after cancellation request: succeeded", cancelling(asked(tools.Succeeded)), cancels, [columns]tools.Action{succeed, never, succeed, succeed, never}},
		{"cancellation got no response", cancelling(basis(tools.Unknown)), cancels, [columns]tools.Action{query, cancel, query, query, cancel}},
	}
}

func (s situation) start() tools.Facts {
	f := tools.Facts{Basis: tools.Unknown, CoversAll: true, RunLive: true, RetentionLeft: time.Hour}
	s.facts(&f)
	return f
}

func (s situation) capabilities(i int) tools.Capabilities {
	c := column(i)
	if s.caps != nil {
		s.caps(&c)
	}
	return c
}

func TestConvergeDecisionTable(t *testing.T) {
	t.Parallel()
	for _, s := range situations() {
		t.Run(s.name, func(t *testing.T) {
			t.Parallel()
			for i, want := range s.want {
				if want == never {
					continue
				}
				c := s.capabilities(i)
				if err := c.Validate(); err != nil {
					t.Fatalf("column %d: the test's capabilities contradict themselves: %v", i, err)
				}
				got := tools.Converge(c, s.start())
				if got.Do != want {
					t.Errorf("%s (query %t): %s (%s), want %s", c.Class, c.Query, got.Do, got.Reason, want)
				}
				if got.Reason == "" {
					t.Errorf("%s: no reason given", c.Class)
				}
				f := s.start()
				unproven := got.Do == tools.ActionWait && f.Asked == tools.Absent && f.Cancelled == "" && got.Wait == 0
				if (got.Do == person || unproven) != (got.Attention != "") {
					t.Errorf("%s: %s with attention %q in the first round", c.Class, got.Do, got.Attention)
				}
			}
		})
	}
}

func TestConvergeWaitsForLongestDelay(t *testing.T) {
	t.Parallel()
	f := tools.Facts{
		Basis: tools.NotExecuted, CoversAll: true, RunLive: true,
		ResendAfter: 20 * time.Second, RetryAfter: 50 * time.Second, RetentionLeft: time.Hour,
	}
	if got := tools.Converge(column(nothing), f); got.Do != wait || got.Wait != 50*time.Second {
		t.Errorf("not executed: %s for %s, want to wait 50s", got.Do, got.Wait)
	}
	f.Asked, f.SettleLeft = tools.Absent, 70*time.Second
	if got := tools.Converge(column(byQuery), f); got.Do != wait || got.Wait != 70*time.Second {
		t.Errorf("nothing found: %s for %s, want to wait 70s", got.Do, got.Wait)
	}
}

func TestConvergeEscalatesAfterManyRoundsWithoutConcluding(t *testing.T) {
	t.Parallel()
	for _, s := range situations() {
		for i, want := range s.want {
			if want == never {
				continue
			}
			f := s.start()
			first := tools.Converge(s.capabilities(i), f)
			for _, rounds := range []int{tools.RoundsBeforePerson, 1000, math.MaxInt} {
				f.Rounds = rounds
				got := tools.Converge(s.capabilities(i), f)
				if got.Do != first.Do || got.Reason != first.Reason {
					t.Errorf("%s: %s became %s after %d rounds", s.name, first.Do, got.Do, rounds)
				}
				working := f.Basis == tools.InProgress || f.Asked == tools.InProgress || f.Cancelled == tools.InProgress
				if c := s.capabilities(i); c.CallsBack && !c.Query {
					working = false // the callback may have been lost
				}
				concluded := got.Do == succeed || got.Do == fail
				if !working && !concluded && got.Attention == "" {
					t.Errorf("%s: nobody is told after %d rounds", s.name, rounds)
				}
			}
		}
	}
}

func TestConvergeRequiresReviewForInvalidCapabilities(t *testing.T) {
	t.Parallel()
	for _, c := range []tools.Capabilities{
		{},
		{Class: "from_the_future", MaxRequestMS: 1},
		{Class: tools.ClassOperationQuery, MaxRequestMS: 1},
	} {
		f := tools.Facts{Basis: tools.NotSent, CoversAll: true, RunLive: true}
		if got := tools.Converge(c, f); got.Do != person {
			t.Errorf("%+v: %s, want %s", c, got.Do, person)
		}
	}
}

// For any facts, Converge must not risk a duplicate effect or report an existing effect as failed.
func TestConvergeIsSafeForRandomFacts(t *testing.T) {
	t.Parallel()
	kinds := []tools.Kind{
		"", tools.Succeeded, tools.Rejected, tools.NotSent, tools.NotExecuted,
		tools.InProgress, tools.KeyConflict, tools.Absent, tools.Unknown, "from the future",
	}
	span := rapid.SampledFrom([]time.Duration{-time.Hour, 0, 1, time.Minute, time.Hour})
	rapid.Check(t, func(t *rapid.T) {
		c := column(rapid.IntRange(0, columns-1).Draw(t, "column"))
		c.OnCancel = rapid.SampledFrom([]string{"", tools.OnCancelPerson, tools.OnCancelComplete, tools.OnCancelCancel}).Draw(t, "on cancel")
		c.Cancel = c.OnCancel == tools.OnCancelCancel
		c.ReadOnly = rapid.Bool().Draw(t, "read only")
		c.CallsBack = rapid.Bool().Draw(t, "calls back")
		c.Polls = rapid.Bool().Draw(t, "polls")
		c.AbsenceIsProof = c.Query && rapid.Bool().Draw(t, "absence is proof")
		f := tools.Facts{
			Basis:         rapid.SampledFrom(kinds).Draw(t, "basis"),
			CoversAll:     rapid.Bool().Draw(t, "covers all"),
			RunLive:       rapid.Bool().Draw(t, "run live"),
			Authorized:    rapid.Bool().Draw(t, "authorized"),
			ResendAfter:   span.Draw(t, "resend after"),
			RetentionLeft: span.Draw(t, "retention left"),
			SettleLeft:    span.Draw(t, "settle left"),
			RetryAfter:    span.Draw(t, "retry after"),
			Rounds:        rapid.IntRange(0, 100).Draw(t, "rounds"),
		}
		if c.Query || c.Polls {
			f.Asked = rapid.SampledFrom(kinds).Draw(t, "asked")
		}
		if c.Cancel && !f.RunLive {
			f.Cancelled = rapid.SampledFrom(kinds).Draw(t, "cancelled")
			f.Cancelling = rapid.Bool().Draw(t, "cancelling")
		}

		got := tools.Converge(c, f)
		notExecuted := f.CoversAll && (f.Basis == tools.NotSent || f.Basis == tools.NotExecuted)
		refused := f.Basis == tools.Rejected && (f.CoversAll || c.ReadOnly) || f.Asked == tools.Rejected || f.Cancelled == tools.Rejected
		switch got.Do {
		case query, poll:
			if !c.Query && (!c.Polls || f.Basis != tools.InProgress) || f.Asked != "" {
				t.Fatal("asks a tool that cannot answer, or asks twice in a round")
			}
		case resend:
			if f.ResendAfter > 0 && !c.ReadOnly || f.RetryAfter > 0 {
				t.Fatal("sends again although a sender may be alive or the tool asked for a delay")
			}
			if f.Basis == tools.KeyConflict || f.Asked == tools.KeyConflict {
				t.Fatal("sends again although the key belongs to another intent")
			}
			if !f.RunLive && !f.Authorized && c.OnCancel != tools.OnCancelComplete {
				t.Fatal("sends again for a run that has ended")
			}
			if notExecuted || c.ReadOnly || f.Authorized {
				return
			}
			switch c.Class {
			case tools.ClassIdempotencyKey:
				if f.RetentionLeft <= 0 {
					t.Fatal("sends again under a key that may be forgotten")
				}
			case tools.ClassDeterministicID:
				if f.Asked != tools.Absent {
					t.Fatal("sends again without having looked")
				}
			default:
				t.Fatalf("sends again although class %s makes that a second effect", c.Class)
			}
		case fail:
			absent := c.AbsenceIsProof && f.Asked == tools.Absent && f.SettleLeft <= 0 && f.ResendAfter <= 0
			ended := !f.RunLive && (notExecuted || c.ReadOnly)
			if !absent && !ended && !refused {
				t.Fatalf("concludes failure without a verified fact: %s", got.Reason)
			}
		case cancel:
			if f.RunLive || c.OnCancel != tools.OnCancelCancel {
				t.Fatal("has an effect given up that somebody wants")
			}
			if f.ResendAfter > 0 || f.RetryAfter > 0 {
				t.Fatal("cancels although a sender may be alive or the tool asked for a delay")
			}
			if f.Basis == tools.Succeeded && f.Asked == "" || f.Asked == tools.Succeeded {
				t.Fatal("cancels what is known to exist")
			}
		case succeed:
			if f.Basis != tools.Succeeded && f.Asked != tools.Succeeded && f.Cancelled != tools.Succeeded {
				t.Fatal("concludes success without a confirmation")
			}
			if f.Cancelling && f.Cancelled != tools.Succeeded && (f.Asked != tools.Succeeded || f.ResendAfter > 0) {
				t.Fatal("concludes success although a cancellation may have undone it")
			}
		}
	})
}

func TestReasonNamesAMissingRetention(t *testing.T) {
	t.Parallel()
	for class, asked := range map[int]tools.Kind{keyOnly: "", keyQuery: tools.Absent} {
		for _, retention := range []int64{0, 86_400_000} {
			c := column(class)
			c.RetentionMS = retention
			step := tools.Converge(c, tools.Facts{Basis: tools.Unknown, Asked: asked, RunLive: true})
			if strings.Contains(step.Reason, "capabilities.retention") != (retention == 0) {
				t.Errorf("retention %d ms: %s", retention, step.Reason)
			}
		}
	}
}

func TestConvergeOnlyPollsAJobWhoseIDMayBeForgotten(t *testing.T) {
	t.Parallel()
	f := tools.Facts{Basis: tools.InProgress, Asked: tools.Absent, RunLive: true, Delivered: 1, MayForgetID: true}
	for f.Rounds = range tools.RoundsBeforePerson + 1 {
		s := tools.Converge(column(nameID), f)
		if s.Do != tools.ActionWait || (s.Attention != "") != (f.Rounds == tools.RoundsBeforePerson) {
			t.Errorf("after %d rounds: %+v", f.Rounds, s)
		}
	}
	f.Authorized = true
	if s := tools.Converge(column(nameID), f); s.Do != tools.ActionResend {
		t.Errorf("with an operator's authorization: %+v", s)
	}
}
