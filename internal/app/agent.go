package app

import (
	"context"
	"fmt"
	"maps"
	"slices"

	"github.com/leasehold/leasehold/internal/config"
	"github.com/leasehold/leasehold/internal/observe/telemetry"
	"github.com/leasehold/leasehold/pkg/tools"
	"github.com/leasehold/leasehold/pkg/workflow"
	"github.com/leasehold/leasehold/pkg/workflow/agent"
	"github.com/leasehold/leasehold/pkg/workflow/agent/anthropic"
	"github.com/leasehold/leasehold/pkg/workflow/agent/openai"
)

// servesAgent reports whether a worker runs the built-in agent workflow. A worker without a model does not run it: runs
// with that workflow's name may then belong to a user's own workflow on another worker.
func servesAgent(workflows []workflow.Workflow, cfg *config.Config, linked map[string]agent.Model) bool {
	return len(cfg.Models)+len(linked) > 0 && (len(cfg.Worker.Workflows) == 0 || slices.Contains(cfg.Worker.Workflows, agent.Name)) &&
		!slices.ContainsFunc(workflows, func(w workflow.Workflow) bool { return w.Name() == agent.Name })
}

// agentConfig returns the models and tools of the agent workflow and of agent.Complete.
func agentConfig(cfg *config.Config, factories []tools.Factory, linked map[string]agent.Model, tokens *telemetry.Tokens) (agent.Config, error) {
	if len(cfg.Models)+len(linked) == 0 {
		// Even without a model, a Python app can list the tools. Ignore an error: it affects only agents, and must not stop this worker.
		described, _ := cfg.AgentTools(factories)
		return agent.Config{Tools: described}, nil
	}
	if err := cfg.CheckFallbacks(linked); err != nil {
		return agent.Config{}, err
	}
	models, fallbacks := map[string]agent.Model{}, map[string]string{}
	maps.Copy(models, linked)
	for i, m := range cfg.Models {
		if models[m.Name] != nil {
			return agent.Config{}, fmt.Errorf("models[%d].name: %q is also defined in Program.Models", i, m.Name)
		}
		model, err := newModel(m)
		if err != nil {
			return agent.Config{}, fmt.Errorf("models[%d].%w", i, err)
		}
		models[m.Name] = model
		if m.Fallback != "" {
			fallbacks[m.Name] = m.Fallback
		}
	}
	for name, model := range models {
		models[name] = countedModel{model, tokens.Of(name)}
	}
	described, err := cfg.AgentTools(factories)
	if err != nil {
		return agent.Config{}, err
	}
	return agent.Config{Models: models, Fallbacks: fallbacks, Tools: described}, nil
}

func newModel(m config.Model) (agent.Model, error) {
	headers, files, variables := map[string]string{}, map[string]string{}, map[string]string{}
	for _, h := range m.Headers {
		switch {
		case h.ValueFile != "":
			files[h.Name] = h.ValueFile
		case h.ValueEnv != "":
			variables[h.Name] = h.ValueEnv
		default:
			headers[h.Name] = h.Value
		}
	}
	if m.API == config.APIAnthropic {
		return anthropic.New(anthropic.Config{
			BaseURL: m.BaseURL, Model: m.Model, APIKeyFile: m.APIKeyFile, ContextTokens: m.ContextTokens, Timeout: m.Timeout, Params: m.Params.Fields(),
			APIKeyEnv: m.APIKeyEnv, Headers: headers, HeaderFiles: files, HeaderEnv: variables,
		})
	}
	return openai.New(openai.Config{
		BaseURL: m.BaseURL, Model: m.Model, APIKeyFile: m.APIKeyFile, ContextTokens: m.ContextTokens, Timeout: m.Timeout, Params: m.Params.Fields(),
		APIKeyEnv: m.APIKeyEnv, Headers: headers, HeaderFiles: files, HeaderEnv: variables,
		Responses: m.API == config.APIResponses, Stream: m.Stream != nil && *m.Stream,
	})
}

// countedModel adds the usage that a model reports to the metrics.
type countedModel struct {
	model agent.Model
	count func(input, cached, output, reasoning int)
}

func (m countedModel) Complete(ctx context.Context, req agent.Request) (agent.Response, error) {
	resp, err := m.model.Complete(ctx, req)
	m.count(resp.Usage.InputTokens, resp.Usage.CachedTokens, resp.Usage.OutputTokens, resp.Usage.ReasoningTokens)
	return resp, err
}

func (m countedModel) Info() agent.ModelInfo {
	if described, ok := m.model.(interface{ Info() agent.ModelInfo }); ok {
		return described.Info()
	}
	return agent.ModelInfo{}
}

// modelNames lists the configured and the linked models.
func modelNames(cfg *config.Config, linked map[string]agent.Model) []string {
	names := slices.Collect(maps.Keys(linked))
	for _, m := range cfg.Models {
		names = append(names, m.Name)
	}
	slices.Sort(names)
	return names
}
