//go:build suite

package operator_test

import (
	"bytes"
	"strings"

	"github.com/jackc/pgx/v5"
)

// backup holds the rows of every table, from one snapshot. It takes milliseconds, where a base
// backup and a second server take seconds.
type backup map[string][]byte

func (s *site) dump() backup {
	b := backup{}
	s.check(pgx.BeginTxFunc(s.Ctx, s.Probe, pgx.TxOptions{IsoLevel: pgx.RepeatableRead}, func(tx pgx.Tx) error {
		tables := s.Text(`SELECT string_agg(oid::regclass::text, ' ') FROM pg_class WHERE relnamespace = 'leasehold'::regnamespace AND relkind = 'r'`)
		for table := range strings.FieldsSeq(tables) {
			var rows bytes.Buffer
			if _, err := tx.Conn().PgConn().CopyTo(s.Ctx, &rows, "COPY "+table+" TO STDOUT"); err != nil {
				return err
			}
			b[table] = rows.Bytes()
		}
		return nil
	}))
	return b
}

// load replaces the tables of a backup, and makes the gate see a restored dump. It sees a promoted server after a
// switchover, and where a dump would go unnoticed: without tasks, or in the source tree of another release.
func (s *site) load(b backup) {
	s.check(pgx.BeginFunc(s.Ctx, s.Probe, func(tx pgx.Tx) error {
		// This turns triggers and foreign keys off.
		if _, err := tx.Exec(s.Ctx, "SET LOCAL session_replication_role = replica"); err != nil {
			return err
		}
		for table, rows := range b {
			if _, err := tx.Exec(s.Ctx, "DELETE FROM "+table); err != nil {
				return err
			}
			if _, err := tx.Conn().PgConn().CopyFrom(s.Ctx, bytes.NewReader(rows), "COPY "+table+" FROM STDIN"); err != nil {
				return err
			}
		}
		change := "timeline = '00000000'"
		if len(b["leasehold.agent_tasks"]) > 0 {
			change = "table_oid = 1"
		}
		_, err := tx.Exec(s.Ctx, "UPDATE leasehold.database_gate SET "+change)
		return err
	}))
}
