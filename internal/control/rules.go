package control

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"slices"

	"github.com/leasehold/leasehold/internal/config"
	"github.com/leasehold/leasehold/internal/tool/rules"
	"github.com/leasehold/leasehold/pkg/protocol"
	"github.com/leasehold/leasehold/pkg/store"
	"github.com/leasehold/leasehold/pkg/tools"
)

// FleetRules returns the rules in force, and the processes that differ.
func (s *Service) FleetRules(ctx context.Context) (rules.Fleet, error) { return s.rules.Fleet(ctx) }

// DismissReports discards the selected reports, in which processes have declared their tool settings.
// A rule that no other report has then stops being in force.
func (s *Service) DismissReports(ctx context.Context, q rules.Dismissal, by store.Actor) (rules.Dismissed, error) {
	if q.DryRun {
		by.Reason = "dry run"
	}
	if err := cmp.Or(CheckReason(by), require(isStorable(q.Process), "process", "is not the name of a process"),
		require(isStorable(q.Tool), "tool", "is not the name of a tool")); err != nil {
		return rules.Dismissed{}, err
	}
	return s.rules.Dismiss(ctx, q, by.Name, by.Reason)
}

// hiddenTasks returns those of the tasks that every view masks whole.
func (s *Service) hiddenTasks(ctx context.Context, tasks []protocol.TaskID) ([]protocol.TaskID, error) {
	if len(tasks) == 0 {
		return nil, nil
	}
	return s.rules.HiddenTasks(ctx, tasks, s.privateTools)
}

// lacksRuleError refuses input because this process lacks a data rule that the fleet has. It matches ErrBusy, so the API tells the
// client to retry, and the retry may reach a console that has the rule. A CLI command still reports the wrapped error.
type lacksRuleError struct{ error }

func (e lacksRuleError) Unwrap() error { return e.error }

func (lacksRuleError) Is(target error) bool { return target == protocol.ErrBusy }

// dataRules returns a tool's configured data rules.
func dataRules(cfg *config.Config, name string) rules.Tool {
	tool, _ := cfg.Tool(name)
	return tool.Rules(tools.Capabilities{})
}

// requireDataRules refuses to store a request or result that cfg does not protect as the fleet does.
func (s *Service) requireDataRules(ctx context.Context, cfg *config.Config, op store.OperationView, part string) error {
	inForce, err := s.rules.Recent(ctx)
	if err != nil {
		return err
	}
	own := dataRules(cfg, op.Tool)
	// checkStillEncrypted covers the fields that are encrypted already.
	for _, f := range inForce.For(op.Tool).Protected {
		value, _ := protocol.Lookup(op.Request, f.Field)
		if _, sealed := protocol.ParseSealed(value); sealed && f.Part == "request" {
			own.Protected = append(own.Protected, f)
		}
	}
	if rule := inForce.Missing(op.Tool, part, own); rule != "" {
		return lacksRuleError{invalidField(part, fmt.Sprintf("needs a configuration with this rule of the tool %q: %s", op.Tool, rule))}
	}
	return nil
}

// requireCallRules returns ErrBusy if this console lacks one of the fleet's data rules for the arguments, so that the client tries again.
// The console must not adopt the missing rule from another process. A rule adopted between two attempts of a client would
// change the request's digest. The console would then not recognize the retry, and would make a second call.
func (s *Service) requireCallRules(ctx context.Context, tool Tool, arguments json.RawMessage) error {
	inForce, err := s.rules.Recent(ctx)
	unused := slices.DeleteFunc(slices.Clone(inForce.For(tool.Name).Protected), func(f rules.Field) bool {
		_, err := protocol.Lookup(arguments, f.Field)
		return !errors.Is(err, protocol.ErrNotFound)
	})
	if rule := inForce.Missing(tool.Name, "request", tool.Rules.With(unused...)); rule != "" {
		return fmt.Errorf("%w: this console lacks a rule of the tool %q: %s", protocol.ErrBusy, tool.Name, rule)
	}
	return err
}
