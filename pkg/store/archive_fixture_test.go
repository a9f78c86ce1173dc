package store_test

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/leasehold/leasehold/pkg/protocol"
	"github.com/leasehold/leasehold/pkg/store"
)

var purgeAfterAnHour = store.Retention{{After: time.Hour, PurgeAfter: time.Hour}}

// purge makes one pass in small batches.
func (b *bundle) purge(r store.Retention, change func(*store.Purge)) store.Purged {
	b.t.Helper()
	p := store.Purge{Rules: r, Batch: 7, Actor: store.Actor{Name: "reconciler"}}
	if change != nil {
		change(&p)
	}
	done, err := b.reconciler.Purge(b.ctx, p)
	b.noError(err)
	return done
}

func (b *bundle) erase(task protocol.TaskID) store.Erased {
	b.t.Helper()
	done, err := b.operator.EraseTask(b.ctx, task, false, ann)
	b.noError(err)
	return done
}

// tablesWith lists the tables that have a row whose text contains s.
func (b *bundle) tablesWith(s string) (tables []string) {
	b.t.Helper()
	for _, table := range b.column(tablesSQL) {
		if b.text(`SELECT count(*)::text FROM leasehold.`+table+` x WHERE strpos(x::text, $1) > 0`, s) != "0" {
			tables = append(tables, table)
		}
	}
	return tables
}

var afterAnHour = store.Retention{{After: time.Hour}}

// age moves all history back in time by the given interval.
func (b *bundle) age(by string) {
	b.t.Helper()
	var sql strings.Builder
	sql.WriteString("SET LOCAL session_replication_role = replica;\n")
	for table, columns := range map[string]string{
		"agent_runs": "created_at updated_at finished_at", "run_journal": "created_at",
		"lease_journal": "created_at previous_expires_at", "operation_journal": "created_at",
		"tool_operations": "created_at updated_at first_send_at last_send_until unknown_since",
		"audit_log":       "created_at",
	} {
		for column := range strings.FieldsSeq(columns) {
			fmt.Fprintf(&sql, "UPDATE leasehold.%s SET %[2]s = %[2]s - interval '%s';\n", table, column, by)
		}
	}
	b.asSuperuser("BEGIN;" + sql.String() + "COMMIT")
}

// archive makes one full pass in small batches.
func (b *bundle) archive(r store.Retention) (moved store.Archived) {
	b.t.Helper()
	for from, done := (protocol.RunID{}), false; !done; done = from.IsZero() {
		step, next, err := b.reconciler.ArchiveTasks(b.ctx, from, 7, r, "test")
		if err != nil {
			b.t.Fatalf("archive: %v", err)
		}
		moved.Add(step)
		from = next
	}
	return moved
}

// found returns the codes of doctor's findings.
func (b *bundle) found() (codes []string) {
	b.t.Helper()
	for _, f := range b.findings("operator") {
		codes = append(codes, f.Code)
	}
	return codes
}

func parse(t *testing.T, id string) protocol.RunID {
	t.Helper()
	run, err := protocol.ParseRunID(id)
	if err != nil {
		t.Fatal(err)
	}
	return run
}
