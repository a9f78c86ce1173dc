package control

import (
	"cmp"
	"context"
	"encoding/json"
	"slices"
	"sync"
	"time"

	"github.com/leasehold/leasehold/internal/control/causes"
	"github.com/leasehold/leasehold/pkg/store"
	"github.com/leasehold/leasehold/pkg/workflow/agent"
)

// LiveWorkers returns the workflows, queues and models that live workers serve.
func (s *Service) LiveWorkers(ctx context.Context) (store.LiveWorkers, error) {
	return s.store.LiveWorkers(ctx)
}

// ListQueues lists the queues that have runs or are paused, and marks those that no worker serves.
func (s *Service) ListQueues(ctx context.Context) ([]store.QueueView, error) {
	queues, err := s.store.ListQueues(ctx)
	if err != nil || len(queues) == 0 {
		return queues, err
	}
	workers, err := s.store.LiveWorkers(ctx)
	for i, q := range queues {
		serves := func(w store.WorkerReport) bool { return slices.Contains(w.Queues, q.Queue) }
		queues[i].NoWorker = !workers.Incomplete && !slices.ContainsFunc(workers.Reports, serves)
	}
	return queues, err
}

func demandOf(t store.NewTask) causes.Demand {
	d := causes.Demand{Workflow: t.Workflow, Queue: cmp.Or(t.Queue, "default")}
	var input struct {
		Model string `json:"model"`
	}
	if t.Workflow == agent.Name && json.Unmarshal(t.Input, &input) == nil {
		d.Model = input.Model
	}
	return d
}

// workerCache remembers the last list of live workers, so that creating a task seldom reads it.
type workerCache struct {
	mu      sync.Mutex // guards all fields
	workers store.LiveWorkers
	readAt  time.Time
}

const workerCacheTTL = 5 * time.Second

// WorkerWarnings returns one string for each task: a warning if no live worker serves the task, or else "". If the live workers
// cannot be read, every string is "". That failure is not reported, because the tasks have already been created.
func (s *Service) WorkerWarnings(ctx context.Context, tasks ...store.NewTask) []string {
	ctx, hideShared := unlimited(ctx), callerOf(ctx).hideShared
	s.workers.mu.Lock()
	workers, fresh := s.workers.workers, time.Since(s.workers.readAt) < workerCacheTTL
	if !fresh {
		s.workers.readAt = time.Now() // concurrent callers use the old list, instead of all reading a new one
	}
	s.workers.mu.Unlock()
	// Use the cached list only if it gives no warning. Otherwise read the list again, because the missing worker may just have started.
	if warnings := warningsOf(workers, tasks, hideShared); fresh && cmp.Or(warnings...) == "" {
		return warnings
	}
	workers, err := s.store.LiveWorkers(ctx)
	if err != nil {
		return make([]string, len(tasks))
	}
	s.workers.mu.Lock()
	s.workers.workers, s.workers.readAt = workers, time.Now()
	s.workers.mu.Unlock()
	return warningsOf(workers, tasks, hideShared)
}

func warningsOf(workers store.LiveWorkers, tasks []store.NewTask, hideShared bool) []string {
	warnings, known := make([]string, len(tasks)), map[causes.Demand]string{}
	if workers.Incomplete {
		return warnings
	}
	for i, t := range tasks {
		d := demandOf(t)
		if _, ok := known[d]; !ok {
			known[d] = d.Warning(workers.Reports, hideShared)
		}
		warnings[i] = known[d]
	}
	return warnings
}
