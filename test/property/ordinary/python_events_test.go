//go:build suite

package ordinary_test

import (
	"net/http"
	"time"
)

const (
	// longCall exceeds the default claim_ttl and drain_timeout, and a Python tool's default timeout.
	longCall = 70 * time.Second
	// lateEffect exceeds the default claim_ttl plus the default max_request, after which a short call counts as absent.
	lateEffect = 150 * time.Second
	// shortestFreeze exceeds the claim of a Python tool with default settings.
	shortestFreeze = 80 * time.Second
)

func slowFunction(l *lane) {
	l.service.set(faults{latency: time.Duration(20+l.random.IntN(20)) * time.Second})
	l.submit(4, good, l.planOrAgent, tenants)
}

// blockedLoop fills the tool's 20 slots twice. Each replica runs one call at a time, so a call waits for about 20 seconds.
func blockedLoop(l *lane) {
	l.service.set(faults{latency: 2 * time.Second})
	l.submit(40, good, l.plan, tenants)
}

// raisingFunction raises at every attempt of two bad records, and once after the effect of a good one.
// That is too little to pause the tool.
func raisingFunction(l *lane) {
	l.service.set(faults{recordStatus: http.StatusInternalServerError, loseNext: true})
	l.submit(1, bad, l.plan, tenants)
	l.submit(1, bad, l.agent, tenants)
	l.submit(4, good, l.planOrAgent, tenants)
}

// awaitReadErrors expects more of a read with attempts than the judge does, which lets bad records wait.
func awaitReadErrors(l *lane) {
	if l.profile.readOnly {
		l.awaitAll("the reads end", l.refs, callEnded)
		l.await("the model hears the read's error", l.model.heardError.Load)
	}
}

func callEnded(s state) bool { return s.operation == "succeeded" || s.operation == "failed_final" }

func forkingFunction(l *lane) { l.submit(4, good, l.planOrAgent, tenants) }

func hangingFunction(l *lane) {
	l.service.set(faults{hangs: 2})
	l.submit(6, good, l.planOrAgent, tenants)
}

// lateService goes on working after its caller got an error. The tool's timeout is longer than recoveryLimit,
// so the tasks finish in time only if lookups go on while the call can still take effect.
func lateService(l *lane) {
	l.service.set(faults{lateBy: lateEffect})
	l.submit(2, good, l.planOrAgent, tenants)
}

// oddResults submits a task for each of ODD_VALUES in testdata/records.py.
func oddResults(l *lane) {
	l.submit(4, odd, l.plan, tenants)
	l.submit(4, good, l.planOrAgent, tenants)
}

// freezeReplica leaves three calls in a frozen replica, which then gets no new connections, as after a failed readiness probe.
//
// If absence is proof, the freeze comes before the functions start. A function that is frozen halfway
// can act at any later time, so no lookup could prove its absence.
func freezeReplica(l *lane) {
	const calls = 3
	frozen := l.app.replicas[0]
	l.app.route(frozen)
	if l.profile.provesAbsence {
		frozen.Freeze()
		l.submit(calls, good, l.plan, tenants)
		l.await("the calls reach the frozen replica", func() bool { return l.app.balancer.Routed() >= calls })
	} else {
		l.service.set(faults{latency: 30 * time.Second})
		l.startCalls(calls)
		frozen.Freeze()
		l.service.set(faults{})
	}
	l.frozenAt = time.Now()
	l.service.logStalled(l.refs)
	l.app.route(l.app.replicas[1])
	l.submit(2, good, l.planOrAgent, tenants)
}

// thawReplica wakes the replica once the ledger has ended its calls. If it starts one now, the
// service's log shows a duplicate, or the effect of a failed call.
func thawReplica(l *lane) {
	l.awaitWithin(recoveryLimit, "the calls of the frozen replica end", func() bool {
		return time.Since(l.frozenAt) > shortestFreeze && l.all(l.refs, callEnded)
	})
	frozen := l.app.replicas[0]
	frozen.Thaw()
	l.app.route(frozen)
	// The replica accepts this call after the abandoned ones, and its drain waits for any that it has started.
	l.callOnce()
	l.app.replaceOldest()
	awaitDrained(l)
}

func longCalls(l *lane) { l.service.set(faults{latency: longCall}) }

// replaceReplica starts a long call on each replica, and replaces the older one.
func replaceReplica(l *lane) {
	l.startCalls(len(l.app.replicas))
	l.app.replaceOldest()
}

func awaitDrained(l *lane) {
	for _, r := range l.app.draining {
		if code := r.Wait(); code != 0 {
			l.site.T.Errorf("%s exited with code %d", r.Name, code)
		}
	}
}

// startCalls submits n good plans, and waits until the service has their requests.
func (l *lane) startCalls(n int) {
	before := len(l.service.requests())
	l.submit(n, good, l.plan, tenants)
	l.await("the functions have started", func() bool { return len(l.service.requests()) >= before+n })
}
