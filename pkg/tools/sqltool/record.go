package sqltool

// DDL creates the record table. Run it in the target database, on the search_path
// of the tool's role, and grant that role SELECT, INSERT and UPDATE. Rows older
// than the tool's retention may be deleted.
const DDL = `CREATE TABLE leasehold_effects (
    operation_id text PRIMARY KEY,
    run_id       uuid NOT NULL,
    step_id      text NOT NULL,
    tool         text NOT NULL,
    digest       text NOT NULL,
    result       jsonb,
    recorded_at  timestamptz NOT NULL DEFAULT clock_timestamp()
);
`

// This waits for any open transaction that has inserted the same ID.
const insertRecordSQL = `INSERT INTO leasehold_effects (operation_id, run_id, step_id, tool, digest)
VALUES ($1, $2, $3, $4, $5) ON CONFLICT (operation_id) DO NOTHING`

// A deferred constraint would fail at COMMIT, where an error makes the outcome unknown.
const checkConstraintsSQL = `SET CONSTRAINTS ALL IMMEDIATE`

// commitSettings is a list of SQL expressions that make the next COMMIT durable and limit the idle time before it. It
// is part of the last query before COMMIT, because the role, the database or the tool's statement may have changed
// these settings. It never lowers synchronous_commit.
const commitSettings = `set_config('idle_in_transaction_session_timeout', $2, true),
  CASE WHEN array_position('{off,local,remote_write,on,remote_apply}'::text[], current_setting('synchronous_commit'))
            < array_position('{off,local,remote_write,on,remote_apply}'::text[], $3::text)
       THEN set_config('synchronous_commit', $3::text, true) END`

const storeResultSQL = `UPDATE leasehold_effects SET result = $4::jsonb WHERE operation_id = $1 RETURNING ` + commitSettings

// findRecordSQL reads an operation's record. FOR UPDATE makes the transaction a write, so its COMMIT waits until earlier
// commits are durable. Otherwise the adapter could report a record that a failover then loses.
const findRecordSQL = `SELECT digest, result::text, ` + commitSettings + ` FROM leasehold_effects WHERE operation_id = $1 FOR UPDATE`

const listRecordsSQL = `SELECT operation_id, recorded_at, result FROM leasehold_effects
WHERE tool = $1 AND recorded_at >= $2 ORDER BY recorded_at, operation_id`

const persistenceSQL = `SELECT relpersistence FROM pg_catalog.pg_class WHERE oid = to_regclass('leasehold_effects')`
