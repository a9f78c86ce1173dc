package store

import (
	"context"
	"fmt"

	"github.com/jackc/pgx/v5"

	"github.com/leasehold/leasehold/pkg/protocol"
)

const decideRepeatsSQL = `SELECT operation_id, tool_name, outcome FROM leasehold.decide_repeats()`

// DecideRepeats examines the operations that wait for another operation with the same intent. It releases those that may
// be sent now, and stops those that would repeat an effect. It returns the number of stopped operations by tool, even if
// it also returns an error.
func (s *Store) DecideRepeats(ctx context.Context) (map[string]int, error) {
	type row struct {
		ID            protocol.OperationID
		Tool, Outcome string
	}
	stopped := map[string]int{}
	for {
		rows, err := query(ctx, s, s.shrinking(retried("decide repeats", decideRepeatsSQL)), pgx.RowToStructByPos[row])
		if len(rows) == 0 || err != nil {
			return stopped, err
		}
		for _, r := range rows {
			switch r.Outcome {
			case "admitted":
				s.notifier.sendTools(1, []string{r.Tool})
			case "stopped":
				stopped[r.Tool]++
				s.notifier.send(ChannelResults, r.ID)
				s.notifier.send(ChannelRuns)
			}
		}
	}
}

const allowRepeatSQL = `SELECT outcome, status, revision, why FROM leasehold.allow_repeat($1, $2, $3)`

// AllowRepeat exempts one more operation from once_within, so that it may repeat the intent of a succeeded operation.
// id names either the succeeded operation, or an operation that was stopped as its repeat. The error wraps ErrNotFound,
// ErrNotAllowed, ErrSecondPerson or ErrInvalid.
func (s *Store) AllowRepeat(ctx context.Context, id protocol.OperationID, by Actor) error {
	return s.operatorAction(ctx, fmt.Sprintf("allow a repeat of operation %s", id), allowRepeatSQL, string(id), by.Name, by.Reason)
}
