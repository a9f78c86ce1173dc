package spec

// leases models one run and two workers, after run_fence.sql, lease.sql and acquire.sql.
// A request to the database can be delayed for any time, also after it has passed the fence.
type leases struct{}

const leaseTTL timer = 2

const (
	maxEpoch    = 3
	maxRevision = 2
)

type run struct {
	// The database's rows.
	epoch, revision int8
	expires         timer
	// locked is the request that has passed the fence, and holds the rows' locks until it commits.
	locked request

	sessions [2]session
	// pending has each worker's requests that are on their way to the database.
	pending [2][3]request
}

// The places in run.pending.
const (
	pendingWrite = iota
	abandonedWrite
	pendingRenewal
)

// session is what a worker believes. It starts steps only while trust lasts.
type session struct {
	epoch, revision int8
	trust           timer
}

// request is a write or a renewal. The zero value is none.
type request struct {
	worker, epoch, expectedRevision int8
	renews                          bool
	// A worker counts a renewal's TTL from before it asks, and the database from its check. So trust ends first.
	trust, expires timer
}

func (q request) exists() bool { return q.epoch > 0 }

// fence is the check that stops a stale worker. It runs under the lock, with the time after the lock.
func (r *run) fence(q request) bool {
	return q.epoch == r.epoch && r.expires > 0 && (q.renews || q.expectedRevision == r.revision)
}

func (r *run) lockAndCheck(worker int8, place int) {
	q := r.pending[worker][place]
	r.pending[worker][place] = request{}
	switch {
	case r.fence(q):
		r.locked = q
		if q.renews {
			r.locked.expires = leaseTTL
		}
	case r.sessions[worker].epoch == q.epoch:
		r.sessions[worker] = session{}
	}
}

func (r *run) commit() {
	q := r.locked
	r.locked = request{}
	if q.renews {
		r.expires = max(r.expires, q.expires)
	} else {
		r.revision++
	}
	if s := &r.sessions[q.worker]; s.epoch == q.epoch {
		s.trust, s.revision = max(s.trust, q.trust), r.revision
	}
}

func (r *run) acquire(worker int8) {
	r.epoch++
	r.expires = leaseTTL
	r.sessions[worker] = session{epoch: r.epoch, revision: r.revision, trust: leaseTTL}
}

func (r *run) elapse() {
	elapse(&r.expires, &r.locked.trust, &r.locked.expires)
	for w := range r.sessions {
		elapse(&r.sessions[w].trust, &r.pending[w][pendingRenewal].trust)
	}
}

func (leases) next(was run, faults bool, emit func(step, run)) {
	offer := func(by step, enabled bool, change func(*run)) {
		if enabled && by.fault == faults {
			r := was
			change(&r)
			emit(by, r)
		}
	}
	unlocked, unfinished := !was.locked.exists(), was.revision < maxRevision
	offer(step{name: "commit", call: was.locked.worker}, !unlocked, (*run).commit)
	for w := range int8(2) {
		pending, s := was.pending[w], was.sessions[w]
		for place, q := range pending {
			offer(step{name: "lock and check", call: w}, q.exists() && unlocked, func(r *run) { r.lockAndCheck(w, place) })
		}
		offer(step{name: "write", call: w}, unfinished && s.trust > 0 && !pending[pendingWrite].exists(), func(r *run) {
			r.pending[w][pendingWrite] = request{worker: w, epoch: s.epoch, expectedRevision: s.revision}
		})
		offer(step{name: "renew", call: w}, unfinished && s.epoch > 0 && s.trust < leaseTTL && !pending[pendingRenewal].exists(), func(r *run) {
			r.pending[w][pendingRenewal] = request{worker: w, epoch: s.epoch, renews: true, trust: leaseTTL}
		})
		// A takeover needs the lock too, so it waits for a write that has passed the fence.
		offer(step{name: "acquire", call: w}, unfinished && unlocked && was.expires == 0 && was.epoch < maxEpoch, func(r *run) { r.acquire(w) })
		offer(step{name: "give up on a write", call: w, fault: true}, pending[pendingWrite].exists(), func(r *run) {
			r.pending[w][pendingWrite], r.pending[w][abandonedWrite] = request{}, pending[pendingWrite]
		})
		offer(step{name: "crash", call: w, fault: true}, s.epoch > 0, func(r *run) { r.sessions[w] = session{} })
	}
	delays := !unlocked || was.pending != [2][3]request{}
	offer(step{name: "tick", fault: delays}, true, (*run).elapse)
}

func (leases) violation(r run) string {
	switch writes := r.locked.exists() && !r.locked.renews; {
	case writes && r.locked.epoch != r.epoch:
		return "a stale epoch writes"
	case writes && r.locked.expectedRevision != r.revision:
		return "a late write overwrites a newer one"
	case r.sessions[0].trust > 0 && r.sessions[1].trust > 0:
		return "two workers trust their leases"
	}
	return ""
}

func (leases) mayRest(r run) bool { return r.revision >= maxRevision || r.epoch == maxEpoch }
