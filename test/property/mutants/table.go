package main

import "slices"

const (
	acquireSQL   = "migrations/functions/run/acquire.sql"
	attemptSQL   = "migrations/functions/operation/attempt.sql"
	claimSQL     = "migrations/functions/operation/claim.sql"
	commitSQL    = "migrations/functions/run/commit.sql"
	endSQL       = "migrations/functions/run/end.sql"
	evidenceSQL  = "migrations/functions/operation/evidence.sql"
	failoverSQL  = "migrations/functions/cluster/failover.sql"
	fastSQL      = "migrations/functions/run/commit_fast.sql"
	fenceSQL     = "migrations/functions/run/fence.sql"
	gateSQL      = "migrations/functions/cluster/gate.sql"
	guardSQL     = "migrations/functions/guard/transition.sql"
	leaseSQL     = "migrations/functions/run/lease.sql"
	reconcileSQL = "migrations/functions/operation/reconcile.sql"
	registerSQL  = "migrations/functions/operation/register.sql"
	repeatSQL    = "migrations/functions/operation/repeat.sql"
	resolutionGo = "internal/tool/resolution/resolution.go"
	resultSQL    = "migrations/functions/operation/result.sql"
	refusalSQL   = "migrations/functions/task/retry_refusal.sql"
	retrySQL     = "migrations/functions/task/retry.sql"
	schemaSQL    = "migrations/schema/0001_create_ledger.sql"
)

// table lists all mutants: those of the four invariants, then those of the send fence, of replay, of deploys, of slips, of apps, of tenants and of purging.
func table() []mutant {
	return slices.Concat(fencing(), ordering(), identity(), outcomes(), sending(), modelled(), recovery(), restores(), attempts(), rollouts(), undoing(), replay(), deploys(), slips(), apps(), tenants(), retention())
}

func store(name string) test    { return test{"./pkg/store", name} }
func failover(name string) test { return test{"./test/e2e/failover", name} }

// function returns the text that begins a SQL function, for edit.in.
func function(name string) string { return "FUNCTION leasehold." + name + "(" }

// trigger removes a trigger of guard/transition.sql.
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
