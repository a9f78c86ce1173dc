package control

import (
	"cmp"
	"context"
	"encoding/json"
	"slices"
	"strings"

	"github.com/leasehold/leasehold/internal/access"
	"github.com/leasehold/leasehold/internal/db/dbquery"
	"github.com/leasehold/leasehold/pkg/protocol"
	"github.com/leasehold/leasehold/pkg/store"
	"github.com/leasehold/leasehold/pkg/workflow/agent"
	"github.com/leasehold/leasehold/pkg/workflow/compensation"
)

// AdmitNewTask refuses a task outside the caller's scope. If t.Tenant is empty and the caller has one tenant, it sets
// t.Tenant to that. CreateTasks calls AdmitNewTask itself. If you encrypt t first, call AdmitNewTask before you do,
// because the encryption depends on the tenant.
func AdmitNewTask(ctx context.Context, t *store.NewTask) error {
	c := callerOf(ctx)
	if !c.limited {
		return nil
	}
	tenant, err := c.admitTenant(t.Tenant)
	if err != nil {
		return err
	}
	if len(c.Tenants.List()) == 1 {
		t.Tenant = tenant
	}
	switch {
	case !c.Workflows.Allows(t.Workflow):
		return forbidden("the workflow %q is not one of %s", t.Workflow, c.Workflows)
	case t.Workflow == compensation.Name:
		return forbidden("the workflow %q is reserved", t.Workflow)
	// Leasehold derives ids with these prefixes. A caller who took one could keep another tenant's child,
	// scheduled task or MCP call from being created.
	case hasReservedPrefix(t.TaskID):
		return forbidden("task ids that begin with child/, schedule/ or %s are reserved", callPrefix)
	}
	return c.checkTools(t.Workflow, t.Input)
}

// admitCancel returns a context without the caller's limits if the caller may cancel the task. It
// needs no lock, because the facts that it checks, such as the task's tenant and creator, never change.
func (s *Service) admitCancel(ctx context.Context, id protocol.TaskID) (context.Context, error) {
	c := callerOf(ctx)
	if !c.submitter {
		return s.admitTask(ctx, id)
	}
	if !c.CancelOwn {
		return ctx, lacksRight("cancel", "cancel a task")
	}
	task, err := s.findInScope(ctx, id, protocol.RunID{})
	switch {
	case err != nil:
		return ctx, err
	case !c.owns(task):
		return ctx, forbidden("%s can cancel only the tasks that it submitted", c.name)
	}
	return unlimited(ctx), nil
}

// mayUnmask reports whether the caller may read the task's result and values despite omit-from-logs.
func (s *Service) mayUnmask(ctx context.Context, id protocol.TaskID) (bool, error) {
	c := callerOf(ctx)
	if !c.UnmaskOwn {
		return false, nil
	}
	task, err := s.findInScope(ctx, id, protocol.RunID{})
	return err == nil && c.owns(task), err
}

// admitTenant returns the tenant that a request names, or else the caller's only one, or else "default".
func (c caller) admitTenant(tenant string) (string, error) {
	if tenants := c.Tenants.List(); len(tenants) == 1 {
		tenant = cmp.Or(tenant, tenants[0])
	}
	tenant = cmp.Or(tenant, "default")
	if !c.Tenants.Allows(tenant) {
		return "", forbidden("the tenant %q is not one of %s", tenant, c.Tenants)
	}
	return tenant, nil
}

// maxAgentDepth bounds the work of checkAgentTools, which parses the input once for each level.
const maxAgentDepth = 16

// checkTools returns an error if the input of a built-in workflow names a tool that the caller may not use. Other
// workflows are not checked, because their code chooses their tools.
func (c caller) checkTools(workflow string, input json.RawMessage) error {
	switch {
	case !c.submitter, c.Tools == access.AllTools:
	case workflow == agent.Name:
		return c.checkAgentTools(input, maxAgentDepth)
	case workflow == planWorkflow, workflow == compensation.Name:
		steps := elements(members("steps", input))
		return c.checkToolNames(members("tool", slices.Concat(steps, members("compensate", steps...))...))
	}
	return nil
}

func (c caller) checkAgentTools(input json.RawMessage, depth int) error {
	if depth < 0 {
		return forbidden("sub-agents are nested deeper than %d", maxAgentDepth)
	}
	for _, agents := range members("agents", input) {
		for _, sub := range decodeObject(agents) {
			if err := c.checkAgentTools(sub, depth-1); err != nil {
				return err
			}
		}
	}
	return c.checkToolNames(elements(members("tools", input)))
}

// checkToolNames allows a pattern only if the scope has that pattern.
func (c caller) checkToolNames(names []json.RawMessage) error {
	for _, name := range texts(names) {
		switch {
		case c.Tools == "":
			return forbidden("this token may name no tool, such as %[1]q: add tools=%[1]s to its entry in console.tokens, "+
				"or make a token with `leasehold console new-token NAME submitter --tools %[1]s`", name)
		case !protocol.MatchesTool(c.Tools.List(), name):
			return forbidden("the tool %q is not one of %s: add it to tools= in the token's entry in console.tokens", name, c.Tools)
		}
	}
	return nil
}

// admitSignal returns an unlimited context if the caller may send g.
func (s *Service) admitSignal(ctx context.Context, g *store.Signal) (context.Context, error) {
	c, open := callerOf(ctx), unlimited(ctx)
	if !c.limited {
		return ctx, nil
	}
	if !c.Signals.Allows(g.Name) {
		return ctx, forbidden("the signal %q is not one of %s", g.Name, c.Signals)
	}
	var (
		target dbquery.ScopeView
		input  json.RawMessage
		err    error
	)
	if g.Start != nil {
		g.Start = new(*g.Start) // the caller's task is not changed
		if err := AdmitNewTask(ctx, g.Start); err != nil {
			return ctx, err
		}
		// The database refuses the signal if the task exists with another tenant, workflow or input.
		target, err = s.findInScope(ctx, g.Start.TaskID, protocol.RunID{})
		target.Workflow, input, err = g.Start.Workflow, g.Start.Input, ignoreAbsent(err)
	} else if target, err = s.findInScope(ctx, g.TaskID, g.RunID); err == nil && c.submitter {
		input, err = s.builtInInput(open, target)
	}
	if err != nil {
		return ctx, err
	}
	if c.submitter && (g.Question != "" || isAnswer(g.Name, target, input)) {
		return ctx, forbidden("the signal %q answers a question, which needs the role operator", g.Name)
	}
	return open, nil
}

// isAnswer reports whether a signal is known to answer a question, now or later. Every signal to an agent does,
// except a conversation's message. A Go workflow's questions are known only while they are open. If a submitter
// answers one before it is asked, the worker refuses the signal instead: see store.Signal.FromSubmitter.
func isAnswer(signal string, target dbquery.ScopeView, input json.RawMessage) bool {
	if target.Workflow == agent.Name && signal != string(agent.NextMessage) || slices.Contains(target.Questions, signal) {
		return true
	}
	return target.Workflow == planWorkflow && slices.ContainsFunc(elements(members("steps", input)), func(step json.RawMessage) bool {
		return slices.Contains(texts(members("signal", step)), signal) && len(texts(members("question", step))) > 0
	})
}

// builtInInput returns the input of a built-in workflow's run. It is nil for other workflows and for
// a purged task.
func (s *Service) builtInInput(ctx context.Context, v dbquery.ScopeView) (json.RawMessage, error) {
	if v.Workflow != planWorkflow && v.Workflow != agent.Name && v.Workflow != compensation.Name {
		return nil, nil
	}
	run, err := s.store.GetRun(ctx, v.RunID)
	return run.Input, ignoreAbsent(err)
}

// members returns the value of every key in objects that equals name, ignoring case. A scope check must see all of
// these values, because it cannot tell whether a worker will use "tool" or "Tool". The worker's encoding/json ignores
// case and takes the last match, and the database reorders keys.
func members(name string, objects ...json.RawMessage) (found []json.RawMessage) {
	for _, object := range objects {
		for key, value := range decodeObject(object) {
			if strings.EqualFold(key, name) {
				found = append(found, value)
			}
		}
	}
	return found
}

// decodeObject, elements and texts ignore a value of the wrong JSON type. That is safe for a scope
// check, because the workflow fails on such a value.
func decodeObject(value json.RawMessage) (object map[string]json.RawMessage) {
	_ = json.Unmarshal(value, &object)
	return object
}

func elements(arrays []json.RawMessage) (all []json.RawMessage) {
	for _, array := range arrays {
		var list []json.RawMessage
		_ = json.Unmarshal(array, &list)
		all = append(all, list...)
	}
	return all
}

// texts returns the strings that are not empty.
func texts(values []json.RawMessage) (all []string) {
	for _, value := range values {
		var text string
		if json.Unmarshal(value, &text) == nil && text != "" {
			all = append(all, text)
		}
	}
	return all
}
