package agent

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/leasehold/leasehold/pkg/internal/stepctx"
	"github.com/leasehold/leasehold/pkg/protocol"
	"github.com/leasehold/leasehold/pkg/workflow"
)

// overlap reports whether two names, each a tool or a pattern, can stand for the same tool.
func overlap(a, b string) bool {
	return protocol.MatchesTool([]string{a}, b) || protocol.MatchesTool([]string{b}, a)
}

// uses reports whether the agent or a sub-agent can call the tool, or any tool of a pattern.
func (in Input) uses(tool string) bool {
	return slices.ContainsFunc(in.Tools, func(name string) bool { return overlap(name, tool) }) ||
		slices.ContainsFunc(slices.Collect(maps.Values(in.Agents)), func(sub Input) bool { return sub.uses(tool) })
}

// hasPattern reports whether the agent or a sub-agent names a pattern.
func (in Input) hasPattern() bool {
	return slices.ContainsFunc(slices.Concat(in.Tools, in.Approve), protocol.IsToolPattern) ||
		slices.ContainsFunc(slices.Collect(maps.Values(in.Agents)), Input.hasPattern)
}

// tool returns the configuration of a tool, which may be that of its server.
func (a *agent) tool(name string) Tool {
	t, _ := protocol.LookupTool(a.cfg.Tools, name)
	return t
}

// policyOf returns the protections that an offer had when the run started, or has now.
func (a *agent) policyOf(o *offer) Tool {
	t := a.tool(o.Target)
	return Tool{Encrypts: t.Encrypts || o.Encrypts, Hides: t.Hides || o.Hides}
}

// toolOfFunction returns the configured tool that has this function name, or "". A tool that is configured only through a
// pattern is found by its prefix: with "fs.*", the function "fs_read_file" gives the tool "fs.read_file".
func (a *agent) toolOfFunction(function string) (found string) {
	for _, tool := range slices.Sorted(maps.Keys(a.cfg.Tools)) {
		prefix, isPattern := strings.CutSuffix(tool, ".*")
		if rest, ok := strings.CutPrefix(function, prefix+"_"); isPattern && ok {
			found = prefix + "." + rest // the longest prefix is the last
		} else if !isPattern && functionName(tool) == function {
			return tool
		}
	}
	return found
}

// serverOf returns the configured pattern whose server must be asked about a name, or "".
func (a *agent) serverOf(name string) string {
	if !protocol.IsToolPattern(name) {
		name = protocol.ToolPattern(name)
	}
	if _, ok := a.cfg.Tools[name]; !ok {
		return ""
	}
	return name
}

// matching returns the sorted names that a pattern matches. Any other name stands for itself.
func matching[T any](byName map[string]T, name string) []string {
	if !protocol.IsToolPattern(name) {
		return []string{name}
	}
	return slices.DeleteFunc(slices.Sorted(maps.Keys(byName)), func(tool string) bool { return protocol.ToolPattern(tool) != name })
}

// expansion is the journaled outcome of listing the servers.
type expansion struct {
	Offers []*offer `json:"offers,omitempty"`
	// Problem names a tool that its server does not list.
	Problem string `json:"problem,omitempty"`
}

// listServers asks each server of a.tools for its tools once, and journals the expanded offers.
func (a *agent) listServers(ctx context.Context) error {
	var servers []string
	for _, o := range a.tools {
		if o.Server != "" && !slices.Contains(servers, o.Server) {
			servers = append(servers, o.Server)
		}
	}
	// If a replay finds a journaled Problem, the run failed with it and the task was retried. The next iteration then
	// asks the servers again, under new step ids.
	for n, suffix := 2, ""; len(servers) > 0; n, suffix = n+1, fmt.Sprint(":", n) {
		var futures []workflow.Future[protocol.ToolDescription]
		for _, server := range servers {
			futures = append(futures, a.describe(ctx, "list."+strings.TrimSuffix(server, ".*")+suffix, server))
		}
		found, err := workflow.All(ctx, a.run, futures...)
		if err != nil {
			return err
		}
		listed, mine := map[string]protocol.ToolDescription{}, false
		for _, server := range found {
			maps.Copy(listed, server.Tools)
		}
		expanded, err := workflow.Do(ctx, a.run, protocol.StepID(a.stepPrefix+"tools.listed"+suffix), func(context.Context) (expansion, error) {
			mine = true
			return a.expand(listed), nil
		})
		switch {
		case err != nil:
			return err
		case expanded.Problem == "":
			a.tools = expanded.Offers
			return nil
		case mine:
			return stepctx.Limit("the agent's tools cannot be offered", errors.New(expanded.Problem))
		}
	}
	return nil
}

// expand returns a.tools with each placeholder offer (one with Server set) replaced by the matching tools that the server has
// listed.
func (a *agent) expand(listed map[string]protocol.ToolDescription) expansion {
	var offers []*offer
	for _, o := range a.tools {
		if o.Server == "" {
			offers = append(offers, new(*o))
			continue
		}
		names := matching(listed, o.Target)
		if _, ok := listed[o.Target]; !ok && (len(names) == 0 || !protocol.IsToolPattern(o.Target)) {
			field := "tools"
			if o.Kind == "" {
				field = "approve"
			}
			return expansion{Problem: fmt.Sprintf("input.%s: %q is not offered by %s, whose tools are: %s",
				field, o.Target, o.Server, shorten(cmp.Or(strings.Join(matching(listed, o.Server), ", "), "none"), maxProblemBytes))}
		}
		if o.Kind == "" {
			continue
		}
		for _, name := range names {
			made, own := &offer{Kind: CallTool, Target: name}, a.cfg.Tools[name]
			made.Encrypts, made.Hides = a.tool(name).Encrypts, a.tool(name).Hides
			made.Description = cmp.Or(own.Description, listed[name].Description)
			made.InputSchema = own.InputSchema
			if made.InputSchema == nil {
				made.InputSchema = listed[name].InputSchema
			}
			offers = append(offers, made)
		}
	}
	return expansion{Offers: nameFunctions(offers)}
}
