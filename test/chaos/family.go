package main

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgxpool"

	"github.com/leasehold/leasehold/pkg/protocol"
	"github.com/leasehold/leasehold/pkg/store"
)

// signal sends the signals 1 and 2 to every live task of the family workflow. It sends them on each
// call, so only their keys prevent duplicates.
func (l *workload) signal(ctx context.Context) error {
	var tasks []protocol.TaskID
	err := l.probe.QueryRow(ctx, `SELECT array_agg(task_id) FROM leasehold.agent_runs
		WHERE workflow = 'family' AND status IN ('pending','running')`).Scan(&tasks)
	for _, task := range tasks {
		for _, n := range []string{"1", "1", "2"} {
			_, sendErr := l.operator.SendSignal(ctx, store.Signal{TaskID: task, Name: "number", Data: []byte(n), Key: n}, actor(""))
			err = errors.Join(err, sendErr)
		}
	}
	return err
}

// checkFamilies checks that each succeeded task received both signals and had one child per step,
// and that no task had more children. It also counts the children.
func checkFamilies(ctx context.Context, db *pgxpool.Pool) (total int, out []violation, err error) {
	rows, err := db.Query(ctx, `
		SELECT t.task_id, r.result, jsonb_array_length(r.input -> 'steps'),
		  (SELECT count(*) FROM leasehold.child_tasks c JOIN leasehold.agent_runs p ON p.run_id = c.parent_run_id WHERE p.task_id = t.task_id)
		FROM leasehold.agent_tasks t JOIN leasehold.agent_runs r ON r.run_id = t.active_run_id WHERE t.workflow = 'family'`)
	if err != nil {
		return 0, nil, err
	}
	families, err := pgx.CollectRows(rows, pgx.RowToStructByPos[struct {
		Task            string
		Received        []int
		Steps, Children int
	}])
	for _, f := range families {
		total += f.Children
		slices.Sort(f.Received)
		if f.Children > f.Steps || f.Received != nil && (f.Children < f.Steps || !slices.Equal(f.Received, []int{1, 2})) {
			out = append(out, violation{illegal, f.Task, fmt.Sprintf("%d children for %d steps, signals %v", f.Children, f.Steps, f.Received)})
		}
	}
	return total, out, err
}
