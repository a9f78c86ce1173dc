package main

import (
	"context"
	"syscall"
	"time"
)

func lostReplicaExperiment() experiment {
	return withPrograms(experiment{
		Name: "lost_replica", Row: "new work after the loss of the replica that took the last",
		Figures: []figure{
			{
				Name: "after_lost_worker", Unit: "ms", Baseline: previousName, Goal: valueAtMost(1000),
				What: "the slowest one-call task on two workers, when the one that took the last tasks is frozen four times and then killed",
			},
			{Name: "after_lost_dispatcher", Unit: "ms", Baseline: previousName, Goal: valueAtMost(1000), What: "the same for dispatchers"},
		},
	}, func(ctx context.Context, f *fleet) (measures, error) {
		worker, workerErr := f.slowestAfterLoss(ctx, "worker")
		dispatcher, err := f.slowestAfterLoss(ctx, "dispatcher")
		return measures{"after_lost_worker": worker, "after_lost_dispatcher": dispatcher}, firstOf(workerErr, err)
	})
}

// slowestAfterLoss stops two replicas in turn. While one is stopped, the other takes all work, and it is the next to be stopped.
func (f *fleet) slowestAfterLoss(ctx context.Context, role string) (slowest float64, err error) {
	const pause = 500 * time.Millisecond // a replica that is stopped while it polls could hold the task until its lease or claim expires
	if err := f.startReplicas(ctx, role, 2); err != nil {
		return 0, err
	}
	for i, signal := range []syscall.Signal{syscall.SIGSTOP, syscall.SIGSTOP, syscall.SIGSTOP, syscall.SIGSTOP, syscall.SIGKILL} {
		lost := f.processes[replicaName(role, i%2)].Process
		if err := firstOf(lost.Signal(signal), wait(ctx, pause/10)); err != nil {
			return 0, err
		}
		took, err := medianTime(1, func() error { return f.runCalls(ctx, 1) })
		if err := firstOf(err, wait(ctx, pause), lost.Signal(syscall.SIGCONT), wait(ctx, pause)); err != nil {
			return 0, err
		}
		slowest = max(slowest, took)
	}
	return slowest, nil
}
