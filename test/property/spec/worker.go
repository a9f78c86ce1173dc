package spec

// ofWorker has what workers do with a call: plan it, decide whether it is a repeat, and undo it.
func (s *steps) ofWorker(c *call) {
	other := &s.from.calls[1-s.call].row
	isNext := s.call == 0 || other.status != unplanned && (!s.makesAgain || other.undecided)
	s.healthy("plan", c.status == unplanned && isNext, func(c *call) string {
		c.status = prepared
		if s.from.ruleInForce {
			s.bindRule(&c.row, other)
		}
		return ok
	})

	if c.held && s.rule == onceWithinRule {
		// A step that changes nothing counts as a fault, or it would starve the healthy steps after it.
		intent := s.intentHolder(other)
		s.offer("decide_repeats", intent == undecided, true, func(c *call) string {
			switch intent {
			case free:
				c.held, c.hasTurn = false, true
			case taken:
				s.finish(&c.row, cancelled, unresolved)
			}
			return intent
		})
	}

	// An undo is a call like any other, which the scenarios without one check. So it is a single step here.
	s.healthy("undo", s.undoIsDue(&c.row), func(c *call) string {
		s.removeEffects(&c.service)
		c.undone = true
		return ok
	})
	s.fault("undo", s.hasUndo && c.runEnded && !c.undone && !s.undoIsDue(&c.row), func(*call) string { return notAllowed })
}

// undoIsDue is read_compensated. An undo waits while the outcome of its call is unknown, or a late attempt could restore the effect.
func (s *scenario) undoIsDue(r *row) bool {
	return s.needsUndo(r) && r.lateLeft == 0
}

func (s *scenario) needsUndo(r *row) bool {
	return s.hasUndo && r.runEnded && r.status == succeeded && !r.settled && !r.undone
}

// What a repeat can find out about its intent.
const (
	free      = "the intent is free"
	taken     = "the intent has its effect"
	undecided = "the intent is undecided"
)

func (s *scenario) intentHolder(holder *row) string {
	windowEnded := holder.status == succeeded && holder.intentLeft == 0
	switch {
	case holder.status.deniesEffect(), holder.settled, holder.undone, windowEnded:
		return free
	case holder.status != succeeded, s.needsUndo(holder):
		return undecided
	}
	return taken
}
