-- Failed undos.

-- The runs that may have a failed undo, so that the inbox finds them without reading history (undo/failed_undo.sql). Either
-- the run's compensation task has failed or was cancelled, or an undo that the workflow's own code sent has failed.
-- Writers: triggers, when the compensation or the undo ends.
CREATE TABLE leasehold.stopped_compensations (
  -- The run whose effects were to be undone, and not the run of its compensation task.
  run_id     uuid PRIMARY KEY,
  stopped_at timestamptz NOT NULL
);

-- The steps with an undo that a failure may yet start, in families that have children. It saves a child from reading its whole
-- family (undo/stake.sql). A row may be obsolete, so the effect's state is checked too.
-- Writers: workers, when they register a call, start a first child or discharge a child; whoever ends a run.
CREATE TABLE leasehold.family_undos (
  run_id    uuid NOT NULL,
  step_id   text COLLATE "C" NOT NULL,
  root_task text COLLATE "C" NOT NULL,
  -- An ancestor's failure starts the undo even after its run has succeeded.
  inherited boolean NOT NULL,
  PRIMARY KEY (run_id, step_id)
);
-- The undos of a family (has_undos_at_stake).
CREATE INDEX family_undos_root_idx ON leasehold.family_undos (root_task);
