package worker

import "slices"

// offer is what one acquisition asks for.
type offer struct {
	runs      int
	workflows []string
	// borrows is set if the runs take the slots of model calls.
	borrows bool
	// skipLarge is set if there is no memory for a large run.
	skipLarge bool
	// narrow is set if the acquisition excludes large runs or some workflows. An empty result then does not mean an empty queue.
	narrow bool
}

// capacity returns the number of free slots. An execution is stuck if its code ignores its cancelled context, and its slot
// counts as free. Stuck executions still use memory, so at most Config.Slots of their slots are reused. If more executions
// than that are stuck, healthy is false and the worker should be restarted.
func (w *Worker) capacity() (free int, healthy bool) {
	w.mu.Lock()
	defer w.mu.Unlock()
	return max(w.cfg.Slots-len(w.sessions)+w.borrowed+min(w.stuck, w.cfg.Slots), 0), w.stuck <= w.cfg.Slots
}

// nextOffer returns the request for the next acquisition: one run for each free slot. If no slot is free, the request borrows
// the slots of runs that wait for a model. It then excludes the workflows that have ever called a model, because their runs
// would only start more model calls.
func (w *Worker) nextOffer(free int) offer {
	o := offer{runs: free, workflows: w.names}
	w.mu.Lock()
	defer w.mu.Unlock()
	if free == 0 && w.modelCalls > 0 {
		o.runs, o.borrows = max(min(w.modelCalls, w.cfg.Slots)-w.borrowed, 0), true
		o.exclude(func(workflow string) bool { return w.usesModel[workflow] })
	}
	return o
}

func (w *Worker) isLending() bool {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.modelCalls > w.borrowed
}

func (o *offer) exclude(matches func(workflow string) bool) {
	o.workflows, o.narrow = slices.DeleteFunc(slices.Clone(o.workflows), matches), true
	if len(o.workflows) == 0 {
		o.runs = 0
	}
}

// lendSlot implements stepctx.Lender.
func (e *execution) lendSlot() (reclaim func()) {
	s := e.session.Load()
	w := s.worker
	w.mu.Lock()
	defer w.mu.Unlock()
	e.modelCalls++
	if e.modelCalls == 1 {
		w.modelCalls++
	}
	w.usesModel[s.acquired.Workflow] = true
	signal(w.freed)
	return func() {
		w.mu.Lock()
		defer w.mu.Unlock()
		e.modelCalls--
		if e.modelCalls == 0 {
			w.modelCalls--
		}
	}
}

// start runs a session in a new goroutine, and frees its slot when it ends.
func (w *Worker) start(s *session) {
	w.track(s, true)
	go func() {
		defer func() {
			w.track(s, false)
			close(s.done)
			signal(w.freed)
			if s.acquired.Keyed {
				signal(w.runsQueued) // another run with the same concurrency key may now start
			}
		}()
		s.run()
	}()
}

func (w *Worker) track(s *session, live bool) {
	w.mu.Lock()
	defer w.mu.Unlock()
	before := len(w.sessions)
	if live {
		w.sessions[s] = struct{}{}
	} else {
		delete(w.sessions, s)
	}
	if s.borrows {
		w.borrowed += len(w.sessions) - before
	}
	w.metrics.Slots(len(w.sessions) - w.borrowed)
}

func (w *Worker) inUse() int {
	w.mu.Lock()
	defer w.mu.Unlock()
	return len(w.sessions)
}
