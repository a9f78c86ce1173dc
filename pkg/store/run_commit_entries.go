package store

import (
	"context"

	"github.com/jackc/pgx/v5"
)

const commitEntriesSQL = `SELECT outcome, revision, lock_wait_us FROM leasehold.commit_entries(
  $1, $2, $3, $4, $5, $6, $7, $8, $9, $10, $11, $12, $13, $14, $15, $16, $17, $18, $19)`

// commitEntries makes a write with [Write.Following]. It has a transaction of its own, so it may
// wait for the run's locks.
func (s *Store) commitEntries(ctx context.Context, w *Write) (writeRow, error) {
	list := []*Write{w}
	for i := range w.Following {
		list = append(list, &w.Following[i])
	}
	c := writeColumnsOf(list)
	row, err := queryRow(ctx, s, retried("commit", commitEntriesSQL,
		c.runs[0], c.owners[0], c.epochs[0], c.expected[0], c.calls[0], c.kinds, c.steps, c.payloads, c.ttls[0],
		orEmpty(c.opItem), orEmpty(c.opID), orEmpty(c.opStep), orEmpty(c.opVersion), orEmpty(c.opTool),
		orEmpty(c.opDigest), orEmpty(c.opBody), orEmpty(c.opCapabilities), orEmpty(c.opHold), lockTimeout(w.TTL),
	), func(row pgx.CollectableRow) (r writeRow, err error) {
		err = row.Scan(&r.Outcome, &r.Revision, &r.LockWaitUS)
		return r, err
	})
	rows := make([]writeRow, len(list))
	for i := range rows {
		rows[i] = writeRow{Item: i + 1, Outcome: row.Outcome}
	}
	s.notifyWrites(list, rows)
	return row, err
}
