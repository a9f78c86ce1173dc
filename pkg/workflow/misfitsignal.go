package workflow

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/leasehold/leasehold/pkg/protocol"
)

// A signal whose data does not fit its type may still be a payment. If its step timed out, a paid order could be undone. So such a
// signal keeps its place in time: no timeout, timer or other future that came later ends the wait. It moves from the mailbox to the
// journal, which frees its key and shows the signals behind it. The run is then blocked until one of these happens:
//
//   - A deploy makes it fit. It is then received from the journal.
//   - The next signal of its name fits. That one is taken for its correction, and gets its time.
//   - An operator continues the run, which drops it.
//
// A question stays in the inbox instead, until its wait would end.

// misfit is a signal in the journal that waits for code that can read it.
type misfit struct {
	protocol.Event
	// corrected is set once the database has said that a later signal has its key. It is then never received.
	corrected bool
}

// mismatch depends on nothing but the signal, so that an operator's decision to drop it holds for all later code.
func (m misfit) mismatch() protocol.Mismatch {
	return protocol.Mismatch{
		Reason:   "a signal does not fit its type",
		Recorded: fmt.Sprintf("signal %s, event %d", m.Name, m.ID), Requested: "a signal " + m.Name + " that fits",
	}
}

// addReceipt updates the waiting misfits for a signal that this run has taken from its mailbox, or from among them.
func (j *journal) addReceipt(got receipt) {
	switch {
	case got.Waits:
		got.FromSubmitter = got.Submitter
		put(&j.misfits, got.Name, append(j.misfits[got.Name], misfit{Event: got.Event}))
	case got.Again:
		j.dropMisfits(func(m misfit) bool { return m.ID == got.ID })
	case got.Invalid == "":
		delete(j.misfits, got.Name)
	}
}

// dropMisfits removes the misfit that matches, and the older ones of its name.
func (j *journal) dropMisfits(match func(misfit) bool) {
	for name, waiting := range j.misfits {
		j.misfits[name] = waiting[slices.IndexFunc(waiting, match)+1:]
	}
}

// obstacle is a wait for a signal that has found only misfits.
type obstacle struct {
	source *signalSource
	// at is the local time at which the first of them arrived.
	at time.Time
	// inMailbox is set if the newest is not yet journaled.
	inMailbox bool
}

// clear journals the misfit in the mailbox, so that the next signal can be read. If there is none, it blocks the run.
func (o *obstacle) clear(ctx context.Context) error {
	if o.inMailbox {
		return o.source.setAside(ctx, true)
	}
	return o.source.blockForMisfits()
}

// errCorrected says that a misfit, which now fits, was not received because a later signal has its key.
var errCorrected = errors.New("the signal has been sent again")

// passOver makes sure that the step takes the correction of a misfit instead of the misfit.
func (s *signalSource) passOver(id int64) {
	waiting := s.journal.misfits[s.name]
	waiting[slices.IndexFunc(waiting, func(m misfit) bool { return m.ID == id })].corrected = true
}

// next returns the signal that the step would receive now. If there are only misfits, it returns an obstacle instead.
func (s *signalSource) next() (got *receipt, blocked *obstacle) {
	waiting := s.journal.misfits[s.name]
	e, inMailbox := s.mailbox.events[s.name]
	if i := slices.IndexFunc(waiting, func(m misfit) bool { return !m.corrected && s.problemOf(m.Event) == "" }); i >= 0 {
		got = &receipt{Event: waiting[i].Event, Again: true}
	} else if inMailbox && s.problemOf(e) == "" {
		got = &receipt{Event: e}
	}
	switch {
	case got != nil && len(waiting) > 0:
		got.At = waiting[0].At
	case len(waiting) > 0:
		blocked = &obstacle{s, s.local(waiting[0].At), inMailbox}
	case got == nil && inMailbox:
		blocked = &obstacle{s, s.local(e.At), true}
	}
	return got, blocked
}

// problemOf returns why the step cannot receive a signal, or "". It checks each signal once, because that may ask a Python app.
func (s *signalSource) problemOf(e protocol.Event) string {
	problem, known := s.problems[e.ID]
	if !known {
		if err := s.check(e); err != nil {
			problem = describeInvalid(err)
		}
		put(&s.problems, e.ID, problem)
	}
	return problem
}

// setAside moves the misfit in the mailbox to the journal. If waits is false, the signal is refused for good.
func (s *signalSource) setAside(ctx context.Context, waits bool) error {
	e := s.mailbox.events[s.name]
	s.question.Problem = s.problemOf(e)
	return s.receive(ctx, s.id, receipt{Event: e, Invalid: s.question.Problem, Waits: waits, Submitter: waits && e.FromSubmitter}, nil)
}

// blockForMisfits blocks the run for the step's misfits. If an operator has continued the run, it drops them instead.
func (s *signalSource) blockForMisfits() error {
	waiting := s.journal.misfits[s.name]
	newest := waiting[len(waiting)-1]
	err := s.blockWith(newest.mismatch(), func() protocol.MismatchDetail {
		return protocol.MismatchDetail{Signal: s.name, Error: s.problemOf(newest.Event)}
	})
	if err == nil {
		delete(s.journal.misfits, s.name)
	}
	return err
}
