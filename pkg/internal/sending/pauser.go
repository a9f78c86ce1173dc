package sending

import (
	"context"
	"log/slog"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/leasehold/leasehold/internal/db/dbquery"
	"github.com/leasehold/leasehold/pkg/tools"
)

// Pauser stops new calls to tools that are unreachable, have requested a delay, or keep leaving outcomes unknown (see
// [Verdict.Stranded]). Claiming an operation of such a tool would only make that operation unknown. The pause keeps it
// prepared instead, so it can still be cancelled, and a dispatcher sends it when the tool recovers.
type Pauser struct {
	cfg PauserConfig

	mu    sync.Mutex
	tools map[scope]*pauseState // guarded by mu
}

// scope is what a pause applies to: one tenant's calls of a tool, or all of them if tenant is "".
type scope struct{ tool, tenant string }

// TenantPauser is the part of a store that pauses a tool for one tenant.
type TenantPauser interface {
	PauseTenant(ctx context.Context, tool, tenant string, d time.Duration, reason string) error
}

// PauserConfig configures a [Pauser].
type PauserConfig struct {
	// Share stops all processes from claiming the tool for d.
	Share func(ctx context.Context, tool string, d time.Duration, reason string) error
	// Tenants does that for one tenant.
	Tenants TenantPauser
	// Suspects, if not nil, is the database in which to record that unknown outcomes caused a pause. The fault may then
	// lie in the oldest queued requests and not in the tool. For a pause so recorded, the database also tries the
	// newest queued operation as a probe.
	Suspects dbquery.Database
	// Paused is called for each pause that this process starts or extends.
	Paused func(tool string, d time.Duration)
	// Backoff returns the pause after n consecutive failures, starting at n = 1.
	Backoff func(n int) time.Duration
	// Longest limits the pause that a tool can request.
	Longest time.Duration
	// Timeout bounds one call of Share.
	Timeout time.Duration
	Logger  *slog.Logger
}

// NewPauser returns a Pauser with no paused tools.
func NewPauser(cfg PauserConfig) *Pauser {
	return &Pauser{cfg: cfg, tools: make(map[scope]*pauseState)}
}

const (
	// strandedBeforePause is how many calls in a row must end as [Verdict.Stranded] before their tool is paused.
	strandedBeforePause = 5
	// skippedBackoffs is how many of the shortest backoff steps are skipped when stranded calls pause a tool. Each failed probe
	// leaves one more call unknown, so probes must be rare.
	skippedBackoffs = 3
)

// pauseState holds the recent failures of one tool, as seen by this process.
type pauseState struct {
	// failures counts consecutive pauses. The first response from the tool resets it.
	failures int
	// since is when the last failure was counted, and until is the end of the pause.
	since, until time.Time
	// stored reports that the database enforces the pause, so that an operator can end it.
	stored bool
	// stranded counts the calls since the tool's last response whose unknown outcome counts towards a pause
	// (see [Verdict.Stranded]).
	stranded int
}

// Limit returns how many calls of a tool may be in flight. A healthy tool gets all its slots. A tool that has been paused gets
// one, as a probe, until it responds; its other operations stay prepared. The database holds that probe back until the pause
// ends. If the pause is not stored in the database, Limit enforces it by returning 0.
func (p *Pauser) Limit(tool string, slots int) int {
	p.mu.Lock()
	defer p.mu.Unlock()
	t := p.tools[scope{tool: tool}]
	switch {
	case t == nil || t.failures == 0:
		return slots
	case !t.stored && time.Now().Before(t.until):
		return 0
	}
	return 1
}

// EndProbing lifts this process's limit of one call for the tools that have responded to another process. The function
// responding gets the tools that are being probed, and returns those that have responded. EndProbing reports whether it lifted
// a limit.
func (p *Pauser) EndProbing(responding func(probed []string) []string) (raised bool) {
	probed := p.probed()
	if len(probed) == 0 {
		return false
	}
	names := responding(slices.Collect(maps.Keys(probed)))
	p.mu.Lock()
	defer p.mu.Unlock()
	for _, tool := range names {
		// Keep probing if the pause changed while responding ran. A change means that a call has failed in this
		// process, possibly after the tool responded to the other process.
		if t := p.tools[scope{tool: tool}]; t != nil && t.until.Equal(probed[tool]) {
			delete(p.tools, scope{tool: tool})
			raised = true
		}
	}
	return raised
}

// probed returns the tools that are being probed after a pause that is stored in the database, each with the end of that pause.
func (p *Pauser) probed() map[string]time.Time {
	p.mu.Lock()
	defer p.mu.Unlock()
	ends := map[string]time.Time{}
	for s, t := range p.tools {
		if s.tenant == "" && t.stored {
			ends[s.tool] = t.until
		}
	}
	return ends
}

// Observe records the verdict of a call that started at began, and may pause the tool. It returns
// the delay before the operation's next attempt.
func (p *Pauser) Observe(ctx context.Context, tool string, v Verdict, began time.Time) time.Duration {
	whole, own := scope{tool: tool}, scope{tool, v.Tenant}
	switch {
	case v.Repeatable && !v.Local && p.resendsSucceed(ctx, own):
		p.reset(whole, own)
		return v.RetryAfter
	case v.Stranded && !v.Local:
		if left := p.observeStranded(ctx, whole, own, v, began); v.Repeatable {
			// Its resend is due just when the pause ends, and so comes before the next first attempt can fail and extend that.
			return max(left, v.RetryAfter)
		}
		return v.RetryAfter
	case v.Local || v.Kind == tools.Unknown && !v.ClientError:
		// This shows neither that the tool is up nor that it is down.
		return v.RetryAfter
	case v.RequestScoped:
		return max(p.cfg.Backoff(1), v.RetryAfter)
	case v.Kind != tools.NotSent && v.Kind != tools.NotExecuted:
		p.reset(whole, own)
		return v.RetryAfter
	case v.PauseByTenant:
		return max(p.pause(ctx, own, v, began), v.RetryAfter)
	}
	return max(p.pause(ctx, whole, v, began), v.RetryAfter)
}

// observeStranded counts a call with [Verdict.Stranded] towards a pause of its tenant (own) and of the whole tool. With
// PauseByTenant, the call counts towards the whole tool only while its tenant is not yet failing (see isFailing). If it
// never counted, an outage would leave several unknown calls of every tenant for an operator to decide.
// It returns the time until those pauses end.
func (p *Pauser) observeStranded(ctx context.Context, whole, own scope, v Verdict, began time.Time) (left time.Duration) {
	switch {
	case own == whole || !v.PauseByTenant:
		left = p.pause(ctx, whole, v, began)
	case !p.isFailing(own):
		left = p.pause(ctx, whole, Verdict{Stranded: true, PauseReason: v.PauseReason}, began) // without the tenant's Retry-After
	}
	if own != whole {
		left = max(left, p.pause(ctx, own, v, began))
	}
	return left
}

// resendsSucceed reports whether reconcilers are getting responses from a tool. If that cannot be read, it assumes that they are not.
func (p *Pauser) resendsSucceed(ctx context.Context, s scope) bool {
	if p.cfg.Suspects == nil {
		return false
	}
	ctx, stop := context.WithTimeout(ctx, p.cfg.Timeout)
	defer stop()
	succeed, _ := dbquery.ResendsSucceed(ctx, p.cfg.Suspects, s.tool, s.tenant)
	return succeed
}

func (p *Pauser) isFailing(s scope) bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.tools[s] != nil && p.tools[s].failures > 0
}

// pause records a failure, and returns the time until the tool's pause ends.
func (p *Pauser) pause(ctx context.Context, s scope, v Verdict, began time.Time) time.Duration {
	now := time.Now()
	pause, left := p.recordFailure(s, v, began, now)
	if pause > 0 && p.share(ctx, s, pause, v) {
		p.mu.Lock()
		defer p.mu.Unlock()
		if t := p.tools[s]; t != nil && t.until.Equal(now.Add(pause)) {
			t.stored = true
		}
	}
	return left
}

func (p *Pauser) reset(whole, own scope) {
	p.mu.Lock()
	defer p.mu.Unlock()
	delete(p.tools, whole)
	delete(p.tools, own)
}

// recordFailure returns the tool's new pause, which is 0 if it is unchanged, and the time until the
// pause ends.
func (p *Pauser) recordFailure(s scope, v Verdict, began, now time.Time) (pause, left time.Duration) {
	p.mu.Lock()
	defer p.mu.Unlock()
	t := p.tools[s]
	if t == nil {
		t = &pauseState{}
		p.tools[s] = t
	}
	skipped := 0
	if v.Stranded {
		t.stranded, skipped = t.stranded+1, skippedBackoffs
		if t.stranded < strandedBeforePause {
			return 0, 0
		}
	}
	delay := min(v.RetryAfter, p.cfg.Longest)
	// Calls that were in flight together when the tool went down count as one failure. Only a call
	// that started after the last counted failure adds another.
	if t.failures == 0 || !began.Before(t.since) {
		t.failures++
		t.since = now
		delay = max(delay, p.cfg.Backoff(t.failures+skipped))
		if t.stored {
			t.until = now // an operator may have ended the pause
		}
	}
	if until := now.Add(delay); until.After(t.until) {
		t.until, t.stored = until, false
		pause = delay
	}
	return pause, max(0, t.until.Sub(now))
}

// share logs a pause and stores it in the database. If storing fails, a pause of the whole tool still applies in this
// process. Other processes then pause the tool when their own calls fail.
func (p *Pauser) share(ctx context.Context, s scope, d time.Duration, v Verdict) (stored bool) {
	reason := v.PauseReason
	p.cfg.Paused(s.tool, d)
	attrs := []any{"tool", s.tool, "tenant", s.tenant, "pause", d.String(), "reason", reason}
	if v.Kind == tools.NotExecuted && !v.PauseByTenant && v.Tenant != "default" {
		attrs = append(attrs, "advice", "if each tenant has its own account or limit at the service, set pause_by_tenant")
	}
	p.cfg.Logger.WarnContext(ctx, "claiming of a tool is paused", attrs...)
	ctx, stop := context.WithTimeout(context.WithoutCancel(ctx), p.cfg.Timeout)
	defer stop()
	var err error
	if s.tenant == "" {
		err = p.cfg.Share(ctx, s.tool, d, reason)
	} else {
		err = p.cfg.Tenants.PauseTenant(ctx, s.tool, s.tenant, d, reason)
	}
	if err == nil && v.Stranded && p.cfg.Suspects != nil {
		err = dbquery.MarkSuspects(ctx, p.cfg.Suspects, s.tool, s.tenant)
	}
	if err != nil {
		p.cfg.Logger.WarnContext(ctx, "failed to store a tool's pause", "tool", s.tool, "tenant", s.tenant, "error", err)
		return false
	}
	return true
}
