package rules

import (
	"context"
	"slices"
	"time"

	"github.com/leasehold/leasehold/pkg/protocol"
)

// Own returns the rules that the process reports for a tool.
func (p *Process) Own(tool string) Tool {
	own, _ := protocol.LookupTool(p.report.Tools, tool)
	return own
}

// Load reads the rules in force, unless an earlier read has succeeded.
func (p *Process) Load(ctx context.Context) error {
	if p.db.inForce.last().wasRead() {
		return nil
	}
	_, err := p.db.Recent(ctx)
	return err
}

// InForce returns the rules in force. If the database is unreachable, it returns the rules that were read last. Call it only
// after Load has succeeded, so that there are such rules.
func (p *Process) InForce(ctx context.Context) InForce {
	ctx, stop := context.WithTimeout(ctx, reportTimeout)
	defer stop()
	inForce, _ := p.db.Recent(ctx)
	return inForce
}

// FleetHas reports whether a running process may have the tool, any tool of that pattern, or the model.
func (p *Process) FleetHas(ctx context.Context, tool, model string) bool {
	ctx, stop := context.WithTimeout(ctx, reportTimeout)
	defer stop()
	fleet, err := p.db.Recent(ctx)
	return err != nil || slices.Contains(fleet.LiveModels, model) || slices.ContainsFunc(fleet.LiveTools, func(name string) bool {
		return protocol.MatchesTool([]string{name}, tool) || protocol.MatchesTool([]string{tool}, name)
	})
}

// KeysAreNew reports whether the intent_key or resource_key in own may be newer than a task that was created at the
// given time. That is so if the keys came into force later, or if they differ from those in force, as during a rollout.
// A request that lacks a key's field then waits for an operator, instead of failing a task that was valid when it was
// submitted.
func (p *Process) KeysAreNew(ctx context.Context, tool string, own Tool, created time.Time) bool {
	inForce := p.InForce(ctx).For(tool)
	if inForce.OnceWithinMS < own.OnceWithinMS || inForce.OnceWithinMS == 0 && inForce.IntentKey+inForce.ResourceKey == "" {
		return false // the database lacks this worker's report, and would not guard the call
	}
	if own.IntentKey != "" && inForce.IntentKey == "" && inForce.OnceWithinMS == 0 || own.ResourceKey != "" && inForce.ResourceKey == "" {
		// The database has not stored this key yet, so it would not hold a request that lacks the field.
		return false
	}
	return inForce.KeysChangedAt.After(created) || inForce.IntentKey != own.IntentKey || inForce.ResourceKey != own.ResourceKey
}
