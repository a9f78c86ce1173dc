package control

import (
	"cmp"
	"context"
	"fmt"

	"github.com/leasehold/leasehold/internal/config"
	"github.com/leasehold/leasehold/internal/rules"
	"github.com/leasehold/leasehold/pkg/protocol"
	"github.com/leasehold/leasehold/pkg/store"
	"github.com/leasehold/leasehold/pkg/tools"
)

// FleetRules returns the rules in force, and the processes that differ.
func (s *Service) FleetRules(ctx context.Context) (rules.Fleet, error) { return s.rules.Fleet(ctx) }

// DismissReport drops the rules that only one process has reported.
func (s *Service) DismissReport(ctx context.Context, process string, by store.Actor) error {
	if err := cmp.Or(CheckReason(by), require(isStorable(process), "process", "is not the name of a process")); err != nil {
		return err
	}
	return s.rules.Dismiss(ctx, process, by.Name, by.Reason)
}

// hiddenTasks returns those of the tasks that every view masks whole.
func (s *Service) hiddenTasks(ctx context.Context, tasks []protocol.TaskID) ([]protocol.TaskID, error) {
	return s.rules.HiddenTasks(ctx, tasks, s.privateTools)
}

// requireDataRules refuses to store a request or result that cfg does not protect as the fleet does.
func (s *Service) requireDataRules(ctx context.Context, cfg *config.Config, op store.OperationView, part string) error {
	inForce, err := s.rules.Recent(ctx)
	if err != nil {
		return err
	}
	tool, _ := cfg.Tool(op.Tool)
	own := tool.Rules(tools.Capabilities{})
	// checkStillEncrypted covers the fields that are encrypted already.
	for _, f := range inForce.For(op.Tool).Protected {
		value, _ := protocol.Lookup(op.Request, f.Field)
		if _, sealed := protocol.ParseSealed(value); sealed && f.Part == "request" {
			own.Protected = append(own.Protected, f)
		}
	}
	if rule := inForce.Missing(op.Tool, part, own); rule != "" {
		return invalidField(part, fmt.Sprintf("needs a configuration with this rule of the tool %q: %s", op.Tool, rule))
	}
	return nil
}

// requireCallRules makes a call unavailable at a console that lacks a data rule, so that the client tries again.
func (s *Service) requireCallRules(ctx context.Context, tool Tool) error {
	inForce, err := s.rules.Recent(ctx)
	if rule := inForce.Missing(tool.Name, "request", tool.Rules); rule != "" {
		return fmt.Errorf("%w: this console lacks a rule of the tool %q: %s", protocol.ErrBusy, tool.Name, rule)
	}
	return err
}

// Edition returns the fleet's edition, or 0 if it has never been read.
func (s *Service) Edition(ctx context.Context) int {
	inForce, _ := s.rules.Recent(unlimited(ctx))
	return inForce.Edition
}
