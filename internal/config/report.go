package config

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"maps"
	"slices"

	"github.com/leasehold/leasehold/internal/tool/intentkey"
	"github.com/leasehold/leasehold/internal/tool/rules"
	"github.com/leasehold/leasehold/internal/tool/schemas"
	"github.com/leasehold/leasehold/pkg/protocol"
	"github.com/leasehold/leasehold/pkg/tools"
	"github.com/leasehold/leasehold/pkg/tools/datapolicy"
)

// Report returns the safety settings that a process with the given tools reports to the database.
func (c *Config) Report(ctx context.Context, role Role, capabilities map[string]tools.Capabilities, factories []tools.Factory) (rules.Report, error) {
	r := rules.Report{Role: string(role), Tools: map[string]rules.Tool{}, Senders: map[string]rules.Sender{}}
	r.Inputs = InputTypes(factories)
	var err error
	for _, t := range c.Tools {
		own := c.ReportedRules(t, capabilities[t.Name])
		own.Signature = schemas.Signature(t.InputSchema.JSON())
		if role == RoleDispatcher && !t.leftOut {
			own.Mapping = t.Mapping(factories)
		}
		switch {
		case role == RoleWorker && own.OnceWithinMS > 0:
			own.IntentSealing, err = c.intentSealing(ctx, own)
		case t.leftOut:
			// The rules count as if the process served the tool. Without a sender in the report, the database leaves
			// the process out when it compares the tool's senders.
		case role == RoleDispatcher || role == RoleReconciler:
			r.Senders[t.Name], err = t.sender(capabilities[t.Name], factories)
			own.Sender = r.Senders[t.Name].Contract
			own.Paths = r.Senders[t.Name].Paths
		}
		if err != nil {
			return r, fmt.Errorf("tools.%s: %w", t.Name, err)
		}
		r.Tools[t.Name] = own
	}
	if role == RoleReconciler {
		r.Retention, err = c.Retention.report()
	}
	return r, err
}

// ReportedRules returns the rules of a tool that every role reports.
func (c *Config) ReportedRules(t Tool, capabilities tools.Capabilities) rules.Tool {
	r := t.Rules(capabilities)
	if t.InputSchema != "" {
		r.InputSchema, r.ChecksInput = string(t.InputSchema.JSON()), true
	}
	return r
}

// Rules returns the rules of a tool without its input schema.
func (t Tool) Rules(c tools.Capabilities) rules.Tool {
	r := rules.Tool{
		Approval: c.Approval, SeparateApprover: c.SeparateApprover, SecondPerson: c.SecondPerson,
		OnceWithinMS: c.OnceWithinMS, IntentKey: c.IntentKey, ResourceKey: c.ResourceKey, SetsState: c.SetsState,
	}
	if c.OnceWithinMS > 0 {
		r.Formerly = t.Formerly
	}
	if t.Expose && !c.ReadOnly {
		r.Repeat = cmp.Or(t.Repeat, RepeatNever)
	}
	if t.Data != nil {
		r.Protected = slices.Concat(protected("request", t.Data.Request), protected("result", t.Data.Result), protected("evidence", t.Data.Evidence))
	}
	return r
}

func protected(part string, actions map[string]datapolicy.Action) (fields []rules.Field) {
	for _, field := range slices.Sorted(maps.Keys(actions)) {
		if actions[field] != datapolicy.ActionStore {
			fields = append(fields, rules.Field{Part: part, Field: field, Action: string(actions[field])})
		}
	}
	return fields
}

// intentSealing names the encrypted fields of a tool's intent, and the key of their digests, as JSON.
func (c *Config) intentSealing(ctx context.Context, t rules.Tool) (string, error) {
	var fields []string
	for _, f := range t.Protected {
		if f.Part == "request" && f.Action == string(datapolicy.ActionEncrypt) && intentkey.Overlaps(t.IntentKey, f.Field) {
			fields = append(fields, f.Field)
		}
	}
	if fields == nil {
		return "{}", nil
	}
	sealer, err := c.Sealer(ctx)
	if err != nil {
		return "", err
	}
	// Encrypt a dummy value to learn the ID of the current digest key.
	_, sealing, err := sealer.Seal("", "report", "default", json.RawMessage("0"), &protocol.Sealing{Fields: []string{""}}, false)
	if err != nil {
		return "", err
	}
	text, err := json.Marshal(protocol.Sealing{Fields: fields, Key: sealing.Key})
	return string(text), err
}

func (r Retention) report() (*rules.Retention, error) {
	parsed, err := r.Parsed()
	out := &rules.Retention{ForgetMS: r.ForgetAfter.Milliseconds()}
	for _, rule := range parsed {
		out.Tenants = append(out.Tenants, rule.Tenant)
		out.Workflows = append(out.Workflows, rule.Workflow)
		out.Queues = append(out.Queues, rule.Queue)
		out.ArchiveMS = append(out.ArchiveMS, rule.After.Milliseconds())
		out.PurgeMS = append(out.PurgeMS, rule.PurgeAfter.Milliseconds())
		out.Export = append(out.Export, rule.RequireExport)
	}
	return out, err
}
