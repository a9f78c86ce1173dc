package cli

import (
	"context"
	"errors"
	"fmt"

	"github.com/leasehold/leasehold/internal/config"
	"github.com/leasehold/leasehold/pkg/store"
	"github.com/leasehold/leasehold/pkg/tools/datapolicy"
	"github.com/leasehold/leasehold/pkg/workflow/plan"
)

// sealer is what seals by this configuration; nil if there is nothing to seal.
func (e *env) sealer(ctx context.Context) (*datapolicy.Requests, *config.Config, error) {
	cfg, err := e.load("")
	if err != nil {
		return nil, nil, err
	}
	sealer, err := cfg.Sealer(ctx)
	return sealer, cfg, err
}

// sealTasks seals what the tools of plans encrypt: what a task is created with is
// stored as it is.
func (e *env) sealTasks(ctx context.Context, tasks []store.NewTask) error {
	sealer, _, err := e.sealer(ctx)
	if sealer == nil {
		return err
	}
	for i, t := range tasks {
		if t.Workflow != plan.Name {
			continue
		}
		if tasks[i].Input, err = sealer.SealPlan(t.TaskID, tenantOf(t), t.Input); err != nil {
			return fmt.Errorf("task %q: %w", t.TaskID, err)
		}
	}
	return nil
}

func tenantOf(t store.NewTask) string {
	if t.Tenant == "" {
		return "default"
	}
	return t.Tenant
}

var errNoKeys = errors.New("data.seal_keyset and data.digest_keyset must be set")
