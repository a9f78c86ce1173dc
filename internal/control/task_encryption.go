package control

import (
	"cmp"
	"context"
	"errors"
	"slices"

	"github.com/leasehold/leasehold/internal/control/taskspec"
	"github.com/leasehold/leasehold/internal/tool/rules"
	"github.com/leasehold/leasehold/pkg/protocol"
	"github.com/leasehold/leasehold/pkg/store"
	"github.com/leasehold/leasehold/pkg/tools/datapolicy"
	"github.com/leasehold/leasehold/pkg/workflow/plan"
)

func isPlan(t store.NewTask) bool { return t.Workflow == plan.Name }

// createUnderRules creates tasks although this process's `encrypt` rules may differ from the fleet's. It first encrypts the fields that
// only the fleet's rules cover. It also accepts a resubmitted task that differs from the stored one only in which fields are encrypted.
func (s *Service) createUnderRules(ctx context.Context, by store.Actor, tasks []store.NewTask) ([]store.CreatedTask, error) {
	if slices.ContainsFunc(tasks, isPlan) {
		s.adoptEncryption(ctx, tasks)
	}
	created, err := s.store.CreateTasks(ctx, by, tasks)
	if errors.Is(err, protocol.ErrInvalid) && slices.ContainsFunc(tasks, func(t store.NewTask) bool { return s.lacksEncryption(ctx, t) }) {
		return nil, lacksRuleError{err}
	}
	for i, c := range created {
		if errors.Is(c.Err, protocol.ErrTaskConflict) && isPlan(tasks[i]) {
			created[i] = s.matchExisting(ctx, by, tasks[i], c)
		}
	}
	return created, err
}

func (s *Service) lacksEncryption(ctx context.Context, t store.NewTask) bool {
	if !isPlan(t) {
		return false
	}
	lacks, _ := s.rules.LacksEncryption(ctx, t.Input) // if this check fails, the caller returns the database's error unchanged
	return lacks
}

// adoptEncryption encrypts, in each plan among tasks, the fields that the fleet's rules encrypt and this process's own
// rules do not. It leaves a plan unchanged if the encryption fails or would change the plan's meaning. The database
// then decides whether to accept the plan.
func (s *Service) adoptEncryption(ctx context.Context, tasks []store.NewTask) {
	inForce, _ := s.rules.Recent(ctx)
	sealer := s.adoptingSealer(ctx, inForce)
	decrypts := func(tool, field string) bool {
		return slices.Contains(rules.EncryptedPointers(inForce.For(tool).Protected), field)
	}
	for i, t := range tasks {
		if sealer == nil || !isPlan(t) {
			continue
		}
		sealed, err := sealer.SealPlan(t.TaskID, cmp.Or(t.Tenant, "default"), t.Input)
		if err == nil && taskspec.SurvivesEncryption(t.Input, sealed, decrypts) {
			tasks[i].Input = sealed
		}
	}
}

// adoptingSealer returns an encrypter for the fields that the fleet's rules encrypt and this process's
// rules do not. It returns nil if there is no such field, or no key.
func (s *Service) adoptingSealer(ctx context.Context, inForce rules.InForce) *datapolicy.Requests {
	cfg, err := s.options.Config()
	if err != nil {
		return nil
	}
	adopted := map[string][]rules.Field{}
	encrypts := false
	for name, stored := range inForce.Tools {
		adopted[name] = nil // even an empty entry keeps the rules of a pattern, such as fs.*, from applying to this tool
		if len(stored.Protected) > 0 {
			adopted[name] = rules.Adoptable(stored, dataRules(cfg, name), true)
			encrypts = encrypts || slices.ContainsFunc(adopted[name], rules.Field.EncryptsRequest)
		}
	}
	if !encrypts {
		return nil
	}
	sealer, _ := cfg.SealerOf(ctx, adopted) // the task's preparation reports unusable keys
	return sealer
}

// matchExisting returns the existing task if it differs from t only in what is encrypted, and otherwise conflict.
func (s *Service) matchExisting(ctx context.Context, by store.Actor, t store.NewTask, conflict store.CreatedTask) store.CreatedTask {
	var sealer *datapolicy.Requests
	if cfg, err := s.options.Config(); err == nil {
		sealer, _ = cfg.SealerOf(ctx, nil) // the task's preparation reports unusable keys
	}
	if sealer == nil {
		return conflict
	}
	var run store.RunView
	existing, err := s.store.GetTask(ctx, t.TaskID)
	if err == nil && existing.PurgedAt == nil {
		run, err = s.store.GetRun(ctx, existing.ActiveRunID)
	}
	if err != nil || !taskspec.SameInput(sealer, t, run.Input) {
		conflict.Err = cmp.Or(ignoreAbsent(err), conflict.Err)
		return conflict
	}
	// The database compares the rest of the definition, and the tenant.
	t.Input = run.Input
	again, err := s.store.CreateTasks(ctx, by, []store.NewTask{t})
	if err != nil {
		return store.CreatedTask{TaskID: t.TaskID, Err: err}
	}
	return again[0]
}
