-- +goose Up

-- Each reason for which an operation may not be sent (operation/hold.sql).
CREATE TABLE leasehold.operation_holds (
  operation_id text COLLATE "C" NOT NULL REFERENCES leasehold.tool_operations ON DELETE CASCADE,
  reason       text COLLATE "C" NOT NULL,
  -- The hold starts when the tool may have forgotten the key. '-infinity' once it has started.
  starts_at    timestamptz NOT NULL DEFAULT '-infinity',
  PRIMARY KEY (operation_id, reason)
);
CREATE INDEX operation_holds_failover_idx ON leasehold.operation_holds (operation_id) WHERE reason = 'failover';

-- The last failover or restore that may have lost commits (cluster/lost_history.sql). A further one
-- before the release extends it.
CREATE TABLE leasehold.lost_history (
  only_row        boolean PRIMARY KEY DEFAULT true CHECK (only_row),
  -- Operations of earlier incarnations have survived.
  incarnation     bigint NOT NULL,
  -- The last surviving heartbeat. No lost commit is older.
  since           timestamptz NOT NULL,
  acknowledged_at timestamptz NOT NULL,
  released_tools  text[] NOT NULL,
  released        boolean NOT NULL
);
-- A recovery may be in progress.
INSERT INTO leasehold.lost_history
SELECT true, min(f.incarnation), '-infinity', min(f.created_at), '{}', false FROM leasehold.failover_tasks f HAVING count(*) > 0;

-- Effects of surviving task families that an audit has found, and the ledger had lost (cluster/lost_effect.sql).
CREATE TABLE leasehold.lost_effects (
  operation_id text COLLATE "C" NOT NULL,
  tool_name    text COLLATE "C" NOT NULL,
  remote_id    text COLLATE "C" NOT NULL,  -- empty if the list has none
  run_id       uuid NOT NULL,
  -- lineage_of(run_id), and the family's root task if that is known.
  lineage      uuid NOT NULL,
  root_task    text COLLATE "C",
  -- These two are null if the list does not give them.
  result       jsonb,
  intent       text COLLATE "C",
  incarnation  bigint NOT NULL,  -- of lost_history
  actor        text NOT NULL,
  reason       text NOT NULL,
  -- The operation that was marked succeeded for it.
  recorded_as  text COLLATE "C",
  PRIMARY KEY (operation_id, tool_name, remote_id)
);
CREATE INDEX lost_effects_lineage_idx ON leasehold.lost_effects (lineage);

-- The listed result of an effect whose task is lost. Its repeats get it.
ALTER TABLE leasehold.operation_intents ADD COLUMN lost_result jsonb;

GRANT SELECT ON leasehold.operation_holds, leasehold.lost_history, leasehold.lost_effects TO leasehold_auditor, leasehold_operator;
