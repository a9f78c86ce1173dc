package store

import (
	"context"
	"errors"
	"time"

	"github.com/leasehold/leasehold/pkg/protocol"
)

// FleetLimits bounds the calls of one tool across all processes. Zero means no limit.
type FleetLimits struct {
	// Slots is the maximum number of calls in flight.
	Slots int
	// PerSecond and Burst describe a token bucket. Burst is at least 1.
	PerSecond float64
	Burst     int
	// TenantPerSecond and TenantBurst describe a token bucket for each tenant.
	TenantPerSecond float64
	TenantBurst     int
}

func (l FleetLimits) burst() int32       { return int32(max(1, l.Burst)) }
func (l FleetLimits) tenantBurst() int32 { return int32(max(1, l.TenantBurst)) }

// ToolLimit is the configuration key of a limit on a tool's calls.
type ToolLimit string

// The limits that can hold a tool back.
const (
	LimitSlots           ToolLimit = "slots"
	LimitRate            ToolLimit = "rate"
	LimitDispatcherSlots ToolLimit = "dispatcher.slots"
	LimitFleetSlots      ToolLimit = "fleet.slots"
	LimitFleetRate       ToolLimit = "fleet.rate"
	// LimitTenantRate holds back only some tenants, so it is never a [Bottleneck].
	LimitTenantRate ToolLimit = "fleet.tenant_rate"
)

// ErrFleetLimit means that a fleet-wide limit refused a resend. Nothing may be sent. The database reserves the next
// free capacity for the resend, so that dispatchers cannot take it. Request the grant again before the reservation
// ends. It lasts one second, or for fleet.tenant_rate, 10 seconds plus the time between two permitted calls.
var ErrFleetLimit = errors.New("fleet-wide limit reached")

const grantLimitedResendSQL = `SELECT outcome, revision, why
  FROM leasehold.grant_limited_resend($1, $2, $3, $4, $5, $6, $7, $8, $9, $10)`

// GrantLimitedResend is [Store.GrantResend] for a tool with fleet-wide limits. If they
// leave no room, the error wraps both ErrFleetLimit and ErrNotAllowed.
func (s *Store) GrantLimitedResend(
	ctx context.Context, c protocol.Claim, call protocol.CallID, ttl time.Duration, l FleetLimits,
) (protocol.Claim, error) {
	return s.grant(ctx, "re-send", grantLimitedResendSQL, c, call, ttl, l.Slots, l.PerSecond, l.burst(), l.TenantPerSecond, l.tenantBurst())
}

const reportBottlenecksSQL = `SELECT leasehold.report_bottlenecks($1, $2, $3)`

// ReportBottlenecks records which limit holds each tool back. The report expires
// after ttl, at most one hour.
func (s *Store) ReportBottlenecks(ctx context.Context, byTool map[string]ToolLimit, ttl time.Duration) error {
	var tools, limits []string
	for tool, limit := range byTool {
		tools, limits = append(tools, tool), append(limits, string(limit))
	}
	return s.exec(ctx, retried("report bottlenecks", reportBottlenecksSQL, tools, limits, min(ttl, time.Hour).Milliseconds()))
}

// Bottleneck is a limit that keeps a tool's prepared operations waiting.
type Bottleneck struct {
	Tool  string
	Limit ToolLimit
}
