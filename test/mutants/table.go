package main

import "slices"

const (
	leaseSQL      = "migrations/functions/lease.sql"
	renewalSQL    = "migrations/functions/renewal.sql"
	runSQL        = "migrations/functions/run.sql"
	exhaustionSQL = "migrations/functions/exhaustion.sql"
	readSQL       = "migrations/functions/read.sql"
	stepSQL       = "migrations/functions/step.sql"
	taskSQL       = "migrations/functions/task.sql"
	waitSQL       = "migrations/functions/wait.sql"
	operationSQL  = "migrations/functions/operation.sql"
	claimSQL      = "migrations/functions/operation_claim.sql"
	toolLimitSQL  = "migrations/functions/tool_limit.sql"
	doubtSQL      = "migrations/functions/doubt.sql"
	approvalSQL   = "migrations/functions/approval.sql"
	cancelSQL     = "migrations/functions/cancel.sql"
	callbackSQL   = "migrations/functions/callback.sql"
	gateSQL       = "migrations/functions/gate.sql"
	guardSQL      = "migrations/functions/guard.sql"
	schemaSQL     = "migrations/schema/0001_create_ledger.sql"
)

// table lists all mutants, in the order of a run's life.
func table() []mutant {
	return slices.Concat(leases(), slots(), writes(), endings(), claims(), results(), callbacks(), resends(), cancellations(), intents(), amendments(), desk(), assignments(), decisions(), compensations(), archives(), conclusions(), sending(), workers(), agents(), servers(), walls())
}

func store(name string) test { return test{"./pkg/store", name} }

// trigger removes a trigger of guard.sql.
func trigger(name string) edit {
	return edit{file: guardSQL, old: "CREATE OR REPLACE TRIGGER " + name + " ", through: ";\n"}
}

// endedWithPrepared removes the trigger that repeats "a terminal run has no prepared
// operation".
func endedWithPrepared() edit { return trigger("agent_runs_end") }

// anyOperationID removes the trigger's half that repeats what an operation's id is.
func anyOperationID() edit {
	return edit{file: guardSQL, old: "               OR substr(a.operation_id,", through: "a.effect_version\n"}
}

// oneTermPerEpoch removes the key of the journal of terms, which repeats that
// an epoch is handed out once.
func oneTermPerEpoch() edit {
	return edit{file: schemaSQL, old: "  PRIMARY KEY (run_id, epoch)\n", new: "  UNIQUE (run_id, epoch, owner)\n"}
}
