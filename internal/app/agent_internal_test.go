package app

import (
	"context"
	"maps"
	"net/http"
	"strconv"
	"strings"
	"testing"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/leasehold/leasehold/internal/config"
	"github.com/leasehold/leasehold/internal/observe/telemetry"
	"github.com/leasehold/leasehold/internal/testutil/modeltest"
	"github.com/leasehold/leasehold/pkg/workflow"
	"github.com/leasehold/leasehold/pkg/workflow/agent"
	"github.com/leasehold/leasehold/pkg/workflow/workflowtest"
)

func TestWorkerRunsTheAgentOnlyIfItHasAModelAndTheNameIsFree(t *testing.T) {
	t.Parallel()
	models := []config.Model{{Name: "main", BaseURL: "http://127.0.0.1:1/v1", Model: "small"}}
	own := []workflow.Workflow{workflow.Define[int, int](agent.Name, nil)}
	for name, tt := range map[string]struct {
		cfg    config.Config
		linked []workflow.Workflow
		want   bool
	}{
		"a model":                 {config.Config{Models: models}, nil, true},
		"no model":                {config.Config{}, nil, false},
		"the program has its own": {config.Config{Models: models}, own, false},
		"other workflows only":    {config.Config{Models: models, Worker: config.Worker{Workflows: []string{"plan"}}}, nil, false},
	} {
		if got := servesAgent(tt.linked, &tt.cfg, nil); got != tt.want {
			t.Errorf("%s: %t", name, got)
		}
	}
	models[0].APIKeyFile = t.TempDir() + "/missing"
	if _, err := agentConfig(&config.Config{Models: models}, nil, nil, telemetry.NewTokens()); err == nil || !strings.HasPrefix(err.Error(), "models[0].api_key_file") {
		t.Errorf("missing key file: %v", err)
	}
}

type fixedModel string

func (m fixedModel) Complete(context.Context, agent.Request) (agent.Response, error) {
	return agent.Response{Message: agent.Message{Content: string(m)}, Usage: agent.Usage{InputTokens: 7, OutputTokens: -1}}, nil
}

func TestTokensOfConfiguredAndLinkedModelsAreCounted(t *testing.T) {
	t.Parallel()
	server := modeltest.Start(func(r modeltest.Request) modeltest.Reply {
		if r.API != config.APIAnthropic || r.Header.Get("X-Team") != "blue" {
			return modeltest.Reply{Status: http.StatusForbidden, Body: "denied"}
		}
		return modeltest.Reply{Text: "Hi", CachedTokens: 60, ReasoningTokens: 4}
	})
	defer server.Close()
	cfg := config.Config{Models: []config.Model{
		{Name: "main", API: config.APIAnthropic, BaseURL: server.BaseURL, Headers: []config.ModelHeader{{Name: "X-Team", Value: "blue"}}},
		{Name: "denied", API: config.APIResponses, BaseURL: server.BaseURL, Fallback: "linked"},
	}}
	tokens, registry := telemetry.NewTokens(), prometheus.NewRegistry()
	tokens.Register(registry)
	if _, err := agentConfig(&cfg, nil, nil, tokens); err == nil || !strings.HasPrefix(err.Error(), "models[1].fallback") {
		t.Errorf("a fallback that does not exist: %v", err)
	}
	got, err := agentConfig(&cfg, nil, map[string]agent.Model{"linked": fixedModel("from Go")}, tokens)
	if err != nil {
		t.Fatal(err)
	}
	for _, model := range []string{"main", "denied"} {
		if _, err := workflowtest.New(t).RunJSON(agent.New(got), []byte(`{"model":"`+model+`","prompt":"Hello"}`)); err != nil {
			t.Fatal(err)
		}
	}
	families, err := registry.Gather()
	if err != nil {
		t.Fatal(err)
	}
	counted := map[string]float64{}
	for _, m := range families[0].GetMetric() {
		if n := m.GetCounter().GetValue(); n != 0 {
			counted[m.GetLabel()[0].GetValue()+" "+m.GetLabel()[1].GetValue()] = n
		}
	}
	if want := map[string]float64{"main input": 100, "main cached": 60, "main output": 10, "main reasoning": 4, "linked input": 7}; !maps.Equal(counted, want) {
		t.Errorf("counted %v", counted)
	}
}

func TestAgentUsesAModelDefinedInGo(t *testing.T) {
	t.Parallel()
	linked := map[string]agent.Model{"main": fixedModel("from Go")}
	got, err := agentConfig(&config.Config{}, nil, linked, telemetry.NewTokens())
	if err != nil {
		t.Fatal(err)
	}
	result, err := workflowtest.New(t).RunJSON(agent.New(got), []byte(`{"model":"main","prompt":"Hello"}`))
	if err != nil || !strings.Contains(string(result), "from Go") {
		t.Errorf("%s, %v", result, err)
	}
	twice := config.Config{Models: []config.Model{{Name: "main", BaseURL: "http://127.0.0.1:1/v1", Model: "small"}}}
	if _, err := agentConfig(&twice, nil, linked, telemetry.NewTokens()); err == nil || !strings.HasPrefix(err.Error(), "models[0].name") {
		t.Errorf("a name defined twice: %v", err)
	}
}

func TestModelReadsItsSecretsFromVariables(t *testing.T) {
	t.Setenv("MODEL_KEY", "first-secret\n")
	t.Setenv("GATEWAY_KEY", "second-secret")
	server := modeltest.Start(func(r modeltest.Request) modeltest.Reply {
		key := strings.TrimPrefix(r.Header.Get("Authorization"), "Bearer ") + r.Header.Get("X-Api-Key")
		return modeltest.Reply{Text: strconv.FormatBool(key == "first-secret" && r.Header.Get("X-Gateway") == "second-secret")}
	})
	defer server.Close()
	for _, api := range []string{config.APIChat, config.APIAnthropic} {
		m := config.Model{API: api, BaseURL: server.BaseURL, APIKeyEnv: "MODEL_KEY", Headers: []config.ModelHeader{{Name: "X-Gateway", ValueEnv: "GATEWAY_KEY"}}}
		model, err := newModel(m)
		if err != nil {
			t.Fatal(err)
		}
		reply, err := model.Complete(t.Context(), agent.Request{Messages: []agent.Message{{Role: agent.RoleUser, Content: "Hello"}}})
		if err != nil || reply.Message.Content != "true" {
			t.Errorf("%s: %+v, %v", api, reply, err)
		}
		m.APIKeyEnv = "NO_SUCH_VARIABLE"
		if _, err := newModel(m); err == nil || !strings.HasPrefix(err.Error(), "api_key_env") {
			t.Errorf("%s: without the variable: %v", api, err)
		}
	}
}
