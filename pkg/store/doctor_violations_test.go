package store_test

import (
	"regexp"
	"testing"

	"github.com/jackc/pgx/v5"

	"github.com/leasehold/leasehold/pkg/protocol"
	"github.com/leasehold/leasehold/pkg/store"
	"github.com/leasehold/leasehold/pkg/store/internal/doctor"
)

// plant runs statements as a superuser with triggers disabled. They can refer to @task, @run and
// @op.
func (b *bundle) plant(s spot, statements ...string) {
	b.t.Helper()
	tx, err := b.db.Pool(b.t, "").Begin(b.ctx)
	if err != nil {
		b.t.Fatal(err)
	}
	defer func() { _ = tx.Rollback(b.ctx) }()
	if _, err := tx.Exec(b.ctx, `SET LOCAL session_replication_role = replica`); err != nil {
		b.t.Fatal(err)
	}
	for _, sql := range statements {
		tag, err := tx.Exec(b.ctx, sql, pgx.NamedArgs{"task": s.task, "run": s.run, "op": s.op})
		if err != nil {
			b.t.Fatalf("plant %s: %v", sql, err)
		}
		if tag.RowsAffected() == 0 && (tag.Update() || tag.Delete() || tag.Insert()) {
			b.t.Fatalf("plant %s changed nothing", sql)
		}
	}
	if err := tx.Commit(b.ctx); err != nil {
		b.t.Fatal(err)
	}
}

// violation is a corruption and the check that must report it.
type violation struct {
	code, name string
	// make creates a healthy fixture, which sql then corrupts.
	make func(b *bundle) spot
	sql  []string
	// subject is the finding's expected subject: "task", "run" or "op" for that field of the spot,
	// or else a literal.
	subject string
	// also is a second check that may report the same corruption.
	also string
	// wholeOnly says that no run leads to the corrupt row, so no window finds it.
	wholeOnly bool
}

const (
	noUniqueIntent = `DO $$ DECLARE c record; BEGIN
	  FOR c IN SELECT conname FROM pg_constraint WHERE conrelid = 'leasehold.tool_operations'::regclass AND contype = 'u' LOOP
	    EXECUTE format('ALTER TABLE leasehold.tool_operations DROP CONSTRAINT %I', c.conname);
	  END LOOP; END $$`
	// ofRun and ofOp are WHERE clauses that select the fixture.
	ofRun = ` WHERE run_id = @run::uuid`
	ofOp  = ` WHERE operation_id = @op`
	// copied is the rest of a SELECT that copies the fixture's operation.
	copied = `tool_name, request_digest, request_body, status, capabilities, registered_incarnation, registered_epoch, created_at, updated_at FROM leasehold.tool_operations` + ofOp
	// insertEvidence inserts evidence of success. The caller appends the owner and the FROM clause.
	insertEvidence = `INSERT INTO leasehold.operation_journal (operation_id, revision, entry, kind, from_status, to_status, basis, trusted, claim_revision, owner)
	  SELECT operation_id, revision + 1, 7, 'evidence', to_status, 'succeeded', 'succeeded', true, revision, `
)

func onRunning(b *bundle) spot { return b.stepped().spot("") }
func onPending(b *bundle) spot {
	return (&held{b: b, lease: protocol.Lease{RunID: b.task(nil)}}).spot("")
}
func onPrepared(b *bundle) spot    { _, s := b.prepared(); return s }
func onDispatching(b *bundle) spot { _, _, s := b.claimed(keyed, ttl); return s }
func onUnknown(b *bundle) spot     { _, _, s := b.expiredClaim(keyed); return s }
func onSucceeded(b *bundle) spot   { _, s := b.ended(protocol.OperationSucceeded); return s }
func onRejected(b *bundle) spot    { _, s := b.ended(protocol.OperationFailedFinal); return s }
func onDecided(b *bundle) spot     { _, s := b.decided(); return s }
func onNothing(*bundle) spot       { return spot{} }
func onCancelled(b *bundle) spot   { s, _ := b.cancelled(); return s }
func onSent(b *bundle) spot        { _, s := b.cancelled(); return s }
func onRetried(b *bundle) spot     { _, s := b.retried(); return s }

func setOp(columns string) string  { return `UPDATE leasehold.tool_operations SET ` + columns + ofOp }
func setRun(columns string) string { return `UPDATE leasehold.agent_runs SET ` + columns + ofRun }
func setLease(columns string) string {
	return `UPDATE leasehold.worker_leases SET ` + columns + ofRun
}

func setEntry(kind, columns string) string {
	return `UPDATE leasehold.operation_journal SET ` + columns + ofOp + ` AND kind = '` + kind + `'`
}

// redate changes the timestamp of an operation and of its plan entry, which must stay equal.
func redate(to string) []string {
	return []string{
		`UPDATE leasehold.run_journal SET created_at = (SELECT ` + to + ` FROM leasehold.tool_operations` + ofOp + `)` + ofRun + ` AND kind = 'plan'`,
		setOp(`created_at = ` + to),
	}
}

// violations returns at least one violation per check. Each group shares a database.
func violations() map[string][]violation {
	return map[string][]violation{
		"runs":       runViolations(),
		"leases":     leaseViolations(),
		"operations": operationViolations(),
		"sends":      sendViolations(),
		"facts":      evidenceViolations(),
		"catalogue":  catalogueViolations(),
		"roles":      roleViolations(),
		"repeats":    repeatViolations(),
		"schedules":  scheduleViolations(),
	}
}

func TestEveryCheckHasAPlantedViolation(t *testing.T) {
	t.Parallel()
	planted := map[string]bool{"vacuum-horizon-held": true} // in doctor_horizon_test.go, because it needs a private server
	for _, code := range []string{"rules-differ", "intents-changed", "input-unencrypted"} {
		planted[code] = true // in cluster_rules_test.go, because reports cause them
	}
	for _, list := range violations() {
		for _, v := range list {
			planted[v.code] = true
		}
	}
	for _, c := range store.DoctorChecks() {
		if !planted[c.Code] {
			t.Errorf("no test plants a violation of %s", c.Code)
		}
	}
}

func TestDoctorListsEveryTriggerOfTheSchema(t *testing.T) {
	t.Parallel()
	b := setup(t)
	known := map[string]bool{}
	for _, m := range regexp.MustCompile(`\('(\w+)','(\w+)'\)`).FindAllStringSubmatch(doctor.Triggers, -1) {
		known[m[1]+"."+m[2]] = true
	}
	there := b.column(`SELECT c.relname || '.' || t.tgname FROM pg_trigger t JOIN pg_class c ON c.oid = t.tgrelid
	  JOIN pg_namespace n ON n.oid = c.relnamespace WHERE n.nspname = 'leasehold' AND NOT t.tgisinternal`)
	for _, trigger := range there {
		if !known[trigger] {
			t.Errorf("the doctor does not look for %s", trigger)
		}
	}
	if len(known) != len(there) {
		t.Errorf("the doctor looks for %d triggers, there are %d", len(known), len(there))
	}
}
