package sending

import (
	"context"
	"maps"
	"math/rand/v2"
	"slices"

	"github.com/leasehold/leasehold/pkg/protocol"
	"github.com/leasehold/leasehold/pkg/tools"
)

// ClaimFunc claims up to offer[name] operations for each name, and returns their number by name.
type ClaimFunc func(ctx context.Context, offer map[string]int) (got map[string]int, err error)

// Patterns returns the registry's patterns, such as "fs.*".
func Patterns(reg *tools.Registry) []string {
	return slices.DeleteFunc(reg.Names(), func(name string) bool { return !protocol.IsToolPattern(name) })
}

// ClaimGroups claims up to offer[name] operations for each name, which may be a tool or a pattern. The database claims only by
// exact tool name. So ClaimGroups calls find to list the tools that have work, and divides a pattern's count among the listed
// tools that match it. It returns the number claimed for each name in offer.
func ClaimGroups(
	ctx context.Context, reg *tools.Registry, offer map[string]int, find func(context.Context) ([]string, error), claim ClaimFunc,
) (map[string]int, error) {
	exact := maps.Clone(offer)
	maps.DeleteFunc(exact, func(name string, _ int) bool { return protocol.IsToolPattern(name) })
	if len(exact) == len(offer) {
		return claim(ctx, offer)
	}
	names, err := find(ctx)
	if err != nil {
		return nil, err
	}
	got := map[string]int{}
	if len(exact) > 0 {
		claimed, err := claim(ctx, exact)
		if err != nil {
			return nil, err
		}
		maps.Copy(got, claimed)
	}
	// In a fixed order, one tool with a backlog would take all slots of its server.
	rand.Shuffle(len(names), func(i, j int) { names[i], names[j] = names[j], names[i] })
	for _, name := range names {
		group := reg.Group(name)
		left := offer[group] - got[group]
		if group == name || left <= 0 || ctx.Err() != nil {
			continue
		}
		// Ask each tool for all the slots that its pattern has left. If slots remain at the end, no tool of the pattern
		// has more work.
		claimed, err := claim(ctx, map[string]int{name: left})
		if err != nil {
			return got, err
		}
		got[group] += claimed[name]
	}
	return got, nil
}
