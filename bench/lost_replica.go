package main

import (
	"context"
	"slices"
	"syscall"
	"time"
)

func lostReplicaExperiment() experiment {
	return withPrograms(experiment{
		Name: "lost_replica", Row: "new work after the loss of the leading replica",
		Figures: []figure{
			{
				Name: "after_lost_worker", Unit: "ms", Baseline: previousName, Goal: valueAtMost(1000),
				What: "the slowest one-call task on two workers, when they are frozen in turn and one is then killed",
			},
			{Name: "after_lost_dispatcher", Unit: "ms", Baseline: previousName, Goal: valueAtMost(1000), What: "the same for dispatchers"},
		},
	}, func(ctx context.Context, f *fleet) (measures, error) {
		worker, workerErr := f.slowestAfterLoss(ctx, "worker")
		dispatcher, err := f.slowestAfterLoss(ctx, "dispatcher")
		return measures{"after_lost_worker": worker, "after_lost_dispatcher": dispatcher}, firstOf(workerErr, err)
	})
}

// slowestAfterLoss stops two replicas in turn. Each is stopped twice in a row, because the leader after a thaw can be
// either the replica that took the last work or the thawed one.
func (f *fleet) slowestAfterLoss(ctx context.Context, role string) (slowest float64, err error) {
	const pause = 500 * time.Millisecond // longer than a change of leader
	if err := f.startReplicas(ctx, role, 2); err != nil {
		return 0, err
	}
	for i, signal := range append(slices.Repeat([]syscall.Signal{syscall.SIGSTOP}, 7), syscall.SIGKILL) {
		lost := f.processes[replicaName(role, i/2%2)].Process
		// A poll that is in flight must end first, or the stopped replica could get the task.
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
