package spec

import "github.com/leasehold/leasehold/pkg/tools"

// service is the remote side of one call. It keeps what its tool's capabilities declare, and may do anything else.
type service struct {
	// flights has the request of each grant, until the service handles it.
	flights [maxGrants]flight
	// jobs counts the requests that it has accepted, and has not finished.
	effects, jobs int8
	// stored is the outcome that it keeps under the operation's id. It forgets an idempotency key when keyKept ends.
	stored  kind
	keyKept timer
	// deleted is set if it has deleted the record of a job that has ended. That frees a deterministic id.
	deleted bool
	// For as long as lag lasts, a query may still get the answer from before the last change.
	lag    timer
	former kind
	// refusesCancel is set once it has said that it is too late to cancel.
	refusesCancel bool
	// partial is set while the work of a resumable call is unfinished.
	partial bool
}

type flight struct {
	// left is 0 if there is no request. The service handles a request before left ends: that is the promise of max_request.
	left    timer
	cancels bool
	// began is set once the function of a resumable call has written something.
	began bool
	// missedKey is set if the service looked up the request's id before it had stored that for an overlapping request.
	missedKey bool
	// answered is set if the service has responded with an error. The request can still be executed.
	answered bool
}

func (v *service) elapse() {
	elapse(&v.keyKept, &v.lag)
	if v.lag == 0 {
		v.former = noResponse
	}
	for i := range v.flights {
		elapse(&v.flights[i].left)
	}
}

// lookup is the true answer to a query.
func (v *service) lookup() kind {
	switch {
	case v.deleted:
		return absent
	case v.effects > 0:
		return confirmed
	case v.jobs > 0:
		return inProgress
	case v.stored == rejected:
		return rejected
	}
	return absent
}

// mayMiss reports whether a query may find nothing, whatever exists.
func (s *scenario) mayMiss(c *call) bool { return c.lag > 0 || !s.AbsenceIsProof || c.seenAccepted }

// startLag comes before a change. The current tick has begun, so it does not count towards settle.
func (s *scenario) startLag(v *service) {
	if s.settle > 0 {
		v.lag, v.former = s.settle+1, v.lookup()
	}
}

// execute handles a request that the service does not recognise as a repeat.
func (s *scenario) execute(c *call, outcome kind) {
	if s.ReadOnly {
		c.wasRead = c.wasRead || outcome == confirmed
		return
	}
	s.startLag(&c.service)
	c.stored, c.keyKept, c.deleted = outcome, s.retention, false
	for i := range c.flights { // unless it is repeatable, the service stores an id only after the work
		c.flights[i].missedKey = c.flights[i].left > 0 && !s.toleratesOverlap()
	}
	if outcome == inProgress {
		c.jobs++
	}
	if outcome == confirmed {
		s.addEffect(c)
	}
}

func (s *scenario) addEffect(c *call) {
	if !s.isUpsert() || c.effects == 0 {
		c.effects++
	}
	c.recentEffect = s.onceWithin
}

func (s *scenario) endJob(c *call, outcome kind) string {
	c.jobs--
	if c.jobs == 0 {
		c.stored = outcome
	}
	if outcome == confirmed {
		s.addEffect(c)
	}
	return ""
}

// removeEffects is an undo. A deterministic id is the name of the effect itself, so the service forgets it too.
func (s *scenario) removeEffects(v *service) {
	v.effects = 0
	if s.Class == tools.ClassDeterministicID {
		v.stored = noResponse
	}
}

// ofService handles each request in flight, whether or not its sender still waits.
func (s *steps) ofService(c *call) {
	for i, f := range c.flights {
		if f.left == 0 {
			continue
		}
		number := int8(i + 1)
		switch {
		case f.cancels:
			s.ofCancellation(c, number)
		case s.renews():
			s.ofWork(c, number)
		default:
			s.ofRequest(c, number)
		}
		s.fault("service responds with an error", s.Repeatable && !f.cancels && !f.answered, func(c *call) string {
			s.respond(c, number, serviceError, false)
			c.flights[i] = f
			c.flights[i].left, c.flights[i].answered = min(f.left, s.maxRequest), true
			return ""
		})
		s.fault("request is lost", true, func(c *call) string {
			c.flights[i] = flight{}
			return ""
		})
	}
	// A job may take any time.
	s.healthy("job succeeds", c.jobs > 0, func(c *call) string { return s.endJob(c, confirmed) })
	s.fault("job fails", c.jobs > 0, func(c *call) string { return s.endJob(c, rejected) })
	s.fault("service deletes the job", s.mayDeleteJob(c), func(c *call) string {
		c.stored, c.deleted = noResponse, true
		return ""
	})
}

// mayDeleteJob reports whether the service may delete the record of a job that has ended. The guarantees exclude that
// before the ledger knows of the job, and while a request is on its way.
func (s *scenario) mayDeleteJob(c *call) bool {
	onItsWay := c.flights != [maxGrants]flight{} || c.senders[owner].phase == sending || c.senders[stale].phase == sending
	return s.mayForgetID(&c.row) && c.jobs == 0 && c.stored != noResponse && !onItsWay
}

// The steps in which the service refuses a request.
const (
	declines     = "service declines"
	rejectsEarly = "service rejects before it reads the key"
)

func (s *steps) ofRequest(c *call, number int8) {
	isRepeat := c.stored != noResponse && (c.keyKept > 0 || s.Class == tools.ClassDeterministicID) && !c.flights[number-1].missedKey
	executes := func(outcome kind) change {
		return func(c *call) string {
			s.execute(c, outcome)
			return s.respond(c, number, outcome, false)
		}
	}
	s.healthy("service executes", !isRepeat && !s.hasJobs, executes(confirmed))
	s.healthy("service accepts", !isRepeat && s.hasJobs, executes(inProgress))
	s.healthy("service replays", isRepeat, func(c *call) string { return s.respond(c, number, c.stored, true) })
	s.fault(declines, !isRepeat, executes(rejected))
	s.fault(rejectsEarly, !isRepeat || !s.KeyCheckedFirst, func(c *call) string {
		return s.respond(c, number, rejected, false)
	})
	// A gateway without a route to the service does the same.
	s.fault("service throttles", true, func(c *call) string { return s.respond(c, number, notExecuted, false) })
	s.fault("service executes, and reports an error", s.isAmbiguous, func(c *call) string {
		if !isRepeat {
			s.execute(c, confirmed)
		}
		return s.respond(c, number, ambiguous, false)
	})
	s.fault("service declines with a success status", s.isAmbiguous && !isRepeat, func(c *call) string {
		s.execute(c, rejected)
		return s.respond(c, number, ambiguous, false)
	})
}

func (s *steps) ofCancellation(c *call, number int8) {
	exists := c.effects > 0 || c.jobs > 0
	s.healthy("service cancels", exists && !c.refusesCancel, func(c *call) string {
		s.startLag(&c.service)
		c.effects, c.jobs, c.stored = 0, 0, rejected
		return s.respond(c, number, rejected, false)
	})
	s.healthy("service cancels nothing", true, func(c *call) string {
		c.refusesCancel = c.refusesCancel || c.effects > 0
		return s.respond(c, number, c.lookup(), false)
	})
}

// respond ends the flight of a grant's request, and passes the response to its sender if that still waits.
func (s *scenario) respond(c *call, number int8, response kind, replayed bool) string {
	c.flights[number-1] = flight{}
	c.mayFail = c.mayFail || s.ReadOnly && response == rejected
	for i := range c.senders {
		if p := &c.senders[i]; p.phase == awaiting && p.grant == number {
			return s.receive(c, p, response, replayed)
		}
	}
	return ""
}
