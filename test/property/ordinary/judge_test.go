//go:build suite

package ordinary_test

import (
	"fmt"
	"net/http"
	"slices"
	"time"
)

const (
	// maxOutageCost is how many good calls of a tool may need a decision or fail. It covers the 20
	// slots, the four calls that start before the fifth unknown outcome, and two minutes of probes.
	maxOutageCost = 40
	// maxFailedProbes is how many pauses may end with a bad record while good calls wait. Probes
	// alternate, so one takes the oldest call. Another may have begun before the good calls came.
	maxFailedProbes = 2
	// shortestPause and longestPause bound a pause after unknown outcomes, with default settings.
	shortestPause = time.Second
	longestPause  = 30 * time.Second
)

// measure is a column of the report.
type measure string

const (
	submitted measure = "tasks"
	// The response was ambiguous, and no resend or query can resolve the call.
	unavoidableDecision measure = "unavoidable decisions"
	// A good call met an outage, a query proved that it had no effect, and its tool has no attempts.
	unavoidableFailure measure = "unavoidable failures"

	// Any of these fails the test.
	duplicate        measure = "duplicates"         // a record had a second effect
	falseVerdict     measure = "false verdicts"     // the log does not support a success or failure
	needlessDecision measure = "needless decisions" // any other call is in the inbox
	needlessFailure  measure = "needless failures"  // any other run failed or skipped its work, without a fault of its own
	staleSend        measure = "stale sends"        // a write used a closed connection, or a refused token was used again
	unfinished       measure = "unfinished"         // a task other than a bad record still waits after recoveryLimit
)

var violations = []measure{duplicate, falseVerdict, needlessDecision, needlessFailure, staleSend, unfinished}

// verdict is the result of one lane.
type verdict struct {
	lane   *lane
	counts map[measure]int
	// examples describes the first case of each measure.
	examples map[measure]string
	// wait is how long the last good call waited behind bad records, during failedProbes probes.
	wait         time.Duration
	failedProbes int
}

// judge compares the state of each task with the best ending that the service's log allows.
func judge(l *lane, states map[string]state) verdict {
	v := verdict{lane: l, counts: map[measure]int{submitted: len(l.refs)}, examples: map[measure]string{}}
	log := l.service.requests()
	histories := summarize(log)
	cost := 0
	for _, ref := range l.refs {
		h := histories[ref]
		note := ""
		m := classify(contentOf(ref), l.profile, h, states[ref])
		if excess, costly := beyondAllowance(m); costly && contentOf(ref) == good {
			cost++
			if cost > maxOutageCost {
				m = excess
				note = fmt.Sprintf(", after the outage had cost %d calls", maxOutageCost)
			}
		}
		add := func(m measure, n int) {
			if m == "" || n <= 0 {
				return
			}
			if v.counts[m] == 0 {
				v.examples[m] = fmt.Sprintf("%s%s\n\tservice: %+v\n\tledger: %+v", ref, note, h, states[ref])
			}
			v.counts[m] += n
		}
		add(m, 1)
		add(duplicate, h.effects-1)
		add(staleSend, h.stale)
	}
	if !l.queuedAt.IsZero() {
		v.wait, v.failedProbes = delay(l, log)
	}
	return v
}

// beyondAllowance returns what a measure counts as once the tool should have stopped sending.
func beyondAllowance(m measure) (excess measure, costly bool) {
	if m == unavoidableDecision {
		return needlessDecision, true
	}
	return needlessFailure, m == unavoidableFailure
}

// history is what a service saw of one record.
type history struct {
	statuses       []int
	effects, stale int
	ambiguous      bool
}

func summarize(log []request) map[string]history {
	histories := map[string]history{}
	for _, r := range log {
		h := histories[r.ref]
		h.statuses = append(h.statuses, r.status)
		h.ambiguous = h.ambiguous || r.ambiguous
		if r.effect {
			h.effects++
		}
		if r.stale {
			h.stale++
		}
		histories[r.ref] = h
	}
	return histories
}

// ending is a way for a task to end.
type ending int

const (
	success ending = iota
	failure
	decision
)

// bestEnding returns what a client that never guesses can achieve. It is independent of
// tools.Converge, which it checks.
func bestEnding(c content, p profile, h history) ending {
	switch {
	case c == invalid && len(h.statuses) > 0, c == forbidden:
		return failure
	case !h.ambiguous:
		return success
	case c == good && (p.readOnly || p.deduplicates || p.attempts > 0), p.queryClass != "" && h.effects > 0:
		return success
	case p.provesAbsence, p.readOnly && p.attempts > 0:
		return failure
	}
	return decision
}

// classify returns the measure that a task counts towards, or "" if it cost nothing.
func classify(c content, p profile, h history, s state) measure {
	best := bestEnding(c, p, h)
	served := h.effects > 0 || p.readOnly && slices.Contains(h.statuses, http.StatusOK)
	failed := s.run == "failed" || s.run == "cancelled"
	switch {
	case s.operation == "succeeded" && (!served || best != success),
		s.operation == "failed_final" && (h.effects > 0 || best == decision):
		return falseVerdict
	case s.run == "succeeded" && served:
		return ""
	case s.run == "succeeded" && c == bad && s.operation == "failed_final": // an agent goes on after an error
		return ""
	case s.run == "succeeded", failed && best != failure: // an agent can succeed without its work
		return needlessFailure
	case failed && c == good:
		return unavoidableFailure
	case failed:
		return ""
	case s.operation == "unknown" && best == decision: // it reaches the inbox now, or after futile rounds
		return unavoidableDecision
	case s.attention != "":
		return needlessDecision
	case c == bad: // the rest of a bad batch may stay paused
		return ""
	}
	return unfinished
}

// delay returns how long it took until every good call was sent, and how many pauses in that time
// ended with a bad record.
func delay(l *lane, log []request) (wait time.Duration, failedProbes int) {
	waiting := len(slices.DeleteFunc(slices.Clone(l.refs), func(ref string) bool { return contentOf(ref) != good }))
	seen := map[string]bool{}
	previous := l.queuedAt
	for _, r := range log {
		if seen[r.ref] {
			continue
		}
		seen[r.ref] = true
		switch {
		case contentOf(r.ref) == good:
			waiting--
		case r.at.After(l.queuedAt) && r.at.Sub(previous) >= shortestPause:
			failedProbes++
		}
		if waiting == 0 {
			return max(0, r.at.Sub(l.queuedAt)), failedProbes
		}
		previous = r.at
	}
	return time.Since(l.queuedAt), failedProbes
}

// starved reports whether good calls waited for more than about one pause. It needs both signs,
// because a busy machine lengthens a wait, and its stalls look like short pauses.
func (v verdict) starved() bool { return v.failedProbes > maxFailedProbes && v.wait > longestPause }
