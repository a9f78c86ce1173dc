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

// -- name: InsertRecord
// An insert of the same id by a transaction that is still open is waited for.
const insertRecordSQL = `INSERT INTO leasehold_effects (operation_id, run_id, step_id, tool, digest)
VALUES ($1, $2, $3, $4, $5) ON CONFLICT (operation_id) DO NOTHING`

// -- name: CheckConstraints
// A deferred constraint would speak at COMMIT, where an error is doubt.
const checkConstraintsSQL = `SET CONSTRAINTS ALL IMMEDIATE`

// sealing makes the coming COMMIT a fact and bounds the silence before it. It is
// said last, since a role, a database or the effect itself may have said
// otherwise, and synchronous_commit is only ever raised.
const sealing = `set_config('idle_in_transaction_session_timeout', $2, true),
  CASE WHEN array_position('{off,local,remote_write,on,remote_apply}'::text[], current_setting('synchronous_commit'))
            < array_position('{off,local,remote_write,on,remote_apply}'::text[], $3::text)
       THEN set_config('synchronous_commit', $3::text, true) END`

// -- name: StoreResult
const storeResultSQL = `UPDATE leasehold_effects SET result = $4::jsonb WHERE operation_id = $1 RETURNING ` + sealing

// -- name: FindRecord
// The lock is a write, so that the COMMIT after it waits for what was committed
// before it: a record that was seen could otherwise still be lost.
const findRecordSQL = `SELECT digest, result::text, ` + sealing + ` FROM leasehold_effects WHERE operation_id = $1 FOR UPDATE`

// -- name: ListRecords
// Only what tells whether it happened: results may be large.
const listRecordsSQL = `SELECT operation_id, recorded_at FROM leasehold_effects
WHERE tool = $1 AND recorded_at >= $2 ORDER BY recorded_at, operation_id`

// -- name: RecordPersistence
const persistenceSQL = `SELECT relpersistence FROM pg_catalog.pg_class WHERE oid = to_regclass('leasehold_effects')`
