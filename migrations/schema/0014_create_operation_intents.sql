-- +goose Up

-- One row for each operation of a tool with once_within (repeat.sql). It is not archived, so the
-- guard outlives the operation's run. A row with neither turn nor repeats is waiting.
CREATE TABLE leasehold.operation_intents (
  operation_id   text COLLATE "C" PRIMARY KEY,
  tenant_id      text COLLATE "C" NOT NULL,
  tool_name      text COLLATE "C" NOT NULL,
  -- The operation's intent_key, or else its request digest.
  intent         text COLLATE "C" NOT NULL,
  -- Set when the operation may be sent. It counts the intent's holders from 1.
  turn           integer,
  -- Set when the operation is stopped: the holder whose effect it would have repeated.
  repeats        text COLLATE "C",
  -- The operation that it deliberately repeats.
  follows        text COLLATE "C",
  -- An operator has allowed one operation to follow it.
  repeat_allowed boolean NOT NULL,
  -- It was registered with a compensation.
  compensable    boolean NOT NULL,
  -- It is a workflow's own call of a compensation.
  undoes         boolean NOT NULL,
  -- The hold that it gets back when it stops waiting.
  hold           text,
  created_at     timestamptz NOT NULL
);
CREATE UNIQUE INDEX operation_intents_holder_idx ON leasehold.operation_intents (tenant_id, tool_name, intent, turn)
  WHERE turn IS NOT NULL;
CREATE INDEX operation_intents_waiting_idx ON leasehold.operation_intents (created_at, operation_id)
  WHERE turn IS NULL AND repeats IS NULL;

GRANT SELECT ON leasehold.operation_intents TO leasehold_auditor, leasehold_operator;
