//go:build suite

package ordinary_test

import (
	"net/http"
	"time"
)

// event is a routine fault, with the work that meets it.
type event struct {
	name     string
	profiles []profile
	play     func(*lane)
	// beforeRestart, if set, runs before the worker is replaced, and before the dispatcher is.
	beforeRestart func(*lane)
	// finish, if set, runs after the restarts. It has the waits that would delay them for minutes.
	finish func(*lane)
	// ownApp gives each Python tool its own replicas, because the event stops or stalls them.
	ownApp bool
	// timeout is the setting of that name for the event's Python tools. Zero leaves it unset.
	timeout time.Duration
}

var events = []event{
	{name: "rejections", profiles: httpProfiles, play: rejections},
	{name: "records", profiles: httpProfiles, play: badRecords},
	{name: "throttle", profiles: httpProfiles, play: throttle},
	{name: "outage", profiles: httpProfiles, play: outage},
	{name: "lost", profiles: httpProfiles, play: lostResponse},
	{name: "idle", profiles: httpProfiles, play: idleConnections},
	{name: "token", profiles: httpProfiles, play: endedToken},
	{name: "mcp", profiles: mcpProfiles, play: restartedMCPServer},
	{name: "model", profiles: httpProfiles, play: cappedModel},
	{name: "restart", profiles: httpProfiles, play: slowService, beforeRestart: callsInFlight},

	{name: "py-slow", profiles: []profile{pyDef, pyAsync}, play: slowFunction},
	{name: "py-block", profiles: []profile{pyBlocking}, play: blockedLoop, ownApp: true},
	{name: "py-raise", profiles: []profile{pyDef, pyProof, pyAttempts, pyRead}, play: raisingFunction, finish: awaitReadErrors},
	{name: "py-fork", profiles: []profile{pyForking}, play: forkingFunction},
	{name: "py-hang", profiles: []profile{pyDef, pyAsync, pyAttempts, pyRead}, play: hangingFunction},
	{name: "py-late", profiles: []profile{pyLookup, pyProof, pyAttempts}, play: lateService, timeout: 10 * time.Minute},
	{name: "py-odd", profiles: []profile{pyDef, pyAttempts}, play: oddResults},
	{name: "py-outage", profiles: []profile{pyDef, pyAttempts, pyRead}, play: outage},
	{name: "py-frozen", profiles: []profile{pyLookup, pyProof, pyAttempts}, play: freezeReplica, finish: thawReplica, ownApp: true},
	{
		name: "py-restart", profiles: []profile{pyDef, pyAsync}, ownApp: true, timeout: 5 * time.Minute,
		play: longCalls, beforeRestart: replaceReplica, finish: awaitDrained,
	},
}

func rejections(l *lane) {
	status := http.StatusConflict
	switch {
	case l.profile.readOnly:
		status = http.StatusNotFound
	case l.profile.keyed:
		status = http.StatusUnprocessableEntity // with a key, 409 means "in progress"
	}
	l.service.set(faults{recordStatus: status})
	l.awaitQueued(l.submit(8, invalid, l.plan, tenants))
	l.submit(4, good, l.planOrAgent, tenants)
}

// badRecords queues good calls behind one tenant's bad batch. They belong to that tenant, or to both.
func badRecords(l *lane) {
	l.service.set(faults{recordStatus: l.status(http.StatusPreconditionFailed,
		http.StatusInternalServerError, http.StatusInternalServerError, http.StatusBadGateway, http.StatusInternalServerError)})
	l.awaitQueued(l.submit(l.backlog(60), bad, l.plan, tenants[:1]))
	l.awaitQueued(l.submit(20, good, l.plan, tenants[:1+l.random.IntN(2)]))
	l.queuedAt = time.Now()
}

func throttle(l *lane) {
	l.service.set(faults{throttled: true})
	l.submit(8, good, l.planOrAgent, tenants)
	l.await("a call is throttled", l.service.wasCalled)
	l.last(4 * time.Second)
	l.service.set(faults{})
}

func outage(l *lane) {
	l.service.set(faults{outageStatus: l.status(http.StatusServiceUnavailable, http.StatusBadGateway, noResponse)})
	l.awaitQueued(l.submit(l.backlog(2*maxOutageCost), good, l.plan, tenants))
	l.await("a call meets the outage", l.service.wasCalled)
	l.last(10 * time.Second)
	l.service.set(faults{})
}

func lostResponse(l *lane) {
	l.service.set(faults{loseNext: true})
	l.submit(4, good, l.planOrAgent, tenants)
}

func idleConnections(l *lane) {
	l.callOnce()
	l.last(2 * time.Second)
	l.service.closeConnections()
	l.awaitAll("a call follows the idle time", l.submit(1, good, l.plan, tenants), func(s state) bool {
		return s.operation == "succeeded" || s.operation == "unknown"
	})
}

// endedToken makes one call at a time, so that each process needs only one refusal of its token.
func endedToken(l *lane) {
	l.callOnce()
	l.last(12 * time.Second)
	l.service.revoke(l.status(http.StatusUnauthorized, http.StatusForbidden, http.StatusForbidden))
	l.callOnce()
	l.callOnce()
}

// restartedMCPServer ends the sessions twice. The specification asks for 404, and Python's SDK sends 400.
func restartedMCPServer(l *lane) {
	for _, status := range []int{http.StatusNotFound, http.StatusBadRequest} {
		l.callOnce()
		l.service.revoke(status)
		l.last(2 * time.Second)
		l.callOnce()
	}
}

func cappedModel(l *lane) {
	conversation := l.submit(1, good, l.conversation, tenants)[0]
	l.await("the conversation has begun", func() bool { return l.model.answered.Load() > 0 })
	l.model.refusal.Store(&refusals[l.variant%uint64(len(refusals))])
	l.site.Leasehold(l.site.AsOperator(), "task", "say", conversation, l.profile.request(conversation), "--end", "--actor", "user").Must(l.site.T)
	l.submit(3, good, l.agent, tenants)
	l.submit(1, forbidden, l.agent, tenants)
	l.await("the model refuses a request", func() bool { return l.model.refused.Load() > 0 })
	l.last(6 * time.Second)
	l.model.refusal.Store(nil)
}

func slowService(l *lane) { l.service.set(faults{latency: 3 * time.Second}) }

func callsInFlight(l *lane) {
	before := len(l.service.requests())
	l.submit(2, good, l.planOrAgent, tenants)
	l.await("a call is in flight", func() bool { return len(l.service.requests()) > before })
}
