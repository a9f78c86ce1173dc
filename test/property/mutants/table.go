package main

import "slices"

const (
	claimSQL     = "migrations/functions/operation_claim.sql"
	doubtSQL     = "migrations/functions/doubt.sql"
	failoverSQL  = "migrations/functions/failover.sql"
	gateSQL      = "migrations/functions/gate.sql"
	guardSQL     = "migrations/functions/guard.sql"
	leaseSQL     = "migrations/functions/lease.sql"
	operationSQL = "migrations/functions/operation.sql"
	renewalSQL   = "migrations/functions/renewal.sql"
	runSQL       = "migrations/functions/run.sql"
	stepSQL      = "migrations/functions/step.sql"
	taskSQL      = "migrations/functions/task.sql"
	schemaSQL    = "migrations/schema/0001_create_ledger.sql"
)

// table lists all mutants: those of the four invariants, then those of replay.
func table() []mutant {
	return slices.Concat(fencing(), ordering(), identity(), outcomes(), replay())
}

func store(name string) test    { return test{"./pkg/store", name} }
func failover(name string) test { return test{"./test/e2e/failover", name} }

// function returns the text that begins a SQL function, for edit.in.
func function(name string) string { return "FUNCTION leasehold." + name + "(" }

// trigger removes a trigger of guard.sql.
func trigger(name string) edit {
	return edit{file: guardSQL, old: "CREATE OR REPLACE TRIGGER " + name + " ", through: ";\n"}
}

// anyOperationID removes the trigger's check of the format of an operation id.
func anyOperationID() edit {
	return edit{file: guardSQL, old: "OR substr(a.operation_id,", through: "a.effect_version\n"}
}

// oneTermPerEpoch removes the key of lease_journal, which also rejects a reused epoch.
func oneTermPerEpoch() edit {
	return edit{file: schemaSQL, old: "PRIMARY KEY (run_id, epoch)\n", new: "UNIQUE (run_id, epoch, owner)\n"}
}
