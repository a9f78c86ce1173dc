package main

import (
	"context"
	"fmt"
	"time"
)

// fleetSize is a number of replicas.
type fleetSize struct{ workers, dispatchers int }

var (
	smallFleet  = fleetSize{1, 1}
	mediumFleet = fleetSize{8, 4}
	// largeFleet is the maximum of the shipped autoscalers.
	largeFleet = fleetSize{20, 10}
	fleetSizes = []fleetSize{smallFleet, mediumFleet, largeFleet}
)

func (s fleetSize) suffix() string { return fmt.Sprintf("%d_%d", s.workers, s.dispatchers) }

// replicaName is the key in fleet.processes of a role's replica. They count from 0.
func replicaName(role string, n int) string {
	if n == 0 {
		return role
	}
	return fmt.Sprint(role, n)
}

// scale starts the missing replicas and warms them up, because each connection compiles the SQL functions once.
func (f *fleet) scale(ctx context.Context, size fleetSize) error {
	if err := firstOf(f.startReplicas(ctx, "worker", size.workers), f.startReplicas(ctx, "dispatcher", size.dispatchers)); err != nil {
		return err
	}
	_, err := f.callRate(ctx)
	return err
}

// startReplicas makes a role have n replicas, or at most two in a short run. It returns when all of them listen.
func (f *fleet) startReplicas(ctx context.Context, role string, n int, env ...string) error {
	n = f.opts.size(n, min(n, 2))
	for i := range n {
		if f.processes[replicaName(role, i)] != nil {
			continue
		}
		cmd := f.command(ctx, role, role)
		cmd.Env = append(cmd.Env, env...)
		if err := f.startProcess(replicaName(role, i), cmd); err != nil {
			return err
		}
	}
	return until(ctx, time.Minute, "the replicas of the "+role, func() (bool, error) {
		listening, err := query[int](ctx, f.database, `SELECT count(*) FROM pg_stat_activity
		  WHERE datname = current_database() AND usename = $1 AND query ~ '^(LISTEN|-- ping)'`, loginPrefix+role)
		return listening >= n, firstOf(err, wait(ctx, 100*time.Millisecond))
	})
}
