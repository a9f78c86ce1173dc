package app

import (
	"strings"
	"testing"

	"github.com/leasehold/leasehold/internal/config"
	"github.com/leasehold/leasehold/pkg/workflow"
	"github.com/leasehold/leasehold/pkg/workflow/agent"
)

func TestWorkerRunsTheAgentOnlyIfItHasAModelAndTheNameIsFree(t *testing.T) {
	t.Parallel()
	models := []config.Model{{Name: "main", BaseURL: "http://127.0.0.1:1/v1", Model: "small"}}
	own := []workflow.Workflow{workflow.New(agent.Name, nil)}
	for name, tt := range map[string]struct {
		cfg    config.Config
		linked []workflow.Workflow
		want   int
	}{
		"a model":                 {config.Config{Models: models}, nil, 1},
		"no model":                {config.Config{}, nil, 0},
		"the program has its own": {config.Config{Models: models}, own, 1},
		"other workflows only":    {config.Config{Models: models, Worker: config.Worker{Workflows: []string{"plan"}}}, nil, 0},
	} {
		if got, err := withAgent(tt.linked, &tt.cfg, nil, nil); err != nil || len(got) != tt.want {
			t.Errorf("%s: %d workflows, %v", name, len(got), err)
		}
	}
	models[0].APIKeyFile = t.TempDir() + "/missing"
	if _, err := withAgent(nil, &config.Config{Models: models}, nil, nil); err == nil || !strings.HasPrefix(err.Error(), "models[0].api_key_file") {
		t.Errorf("missing key file: %v", err)
	}
}
