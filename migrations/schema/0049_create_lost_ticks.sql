-- +goose Up

-- The periods in which a loss has dropped a schedule's ticks, because they may have run on the old database.
CREATE TABLE leasehold.lost_ticks (
  schedule text COLLATE "C" NOT NULL,
  since    timestamptz NOT NULL,
  until    timestamptz NOT NULL,
  -- The schedule's expressions, in the format of schedules.earlier_timings. The last one has no "until".
  timings  jsonb NOT NULL,
  -- The ticks of the period, as a list of dbquery.LostTicks. Null until a program has evaluated the expressions.
  ticks    jsonb,
  PRIMARY KEY (schedule, until)
);
GRANT SELECT ON leasehold.lost_ticks TO leasehold_auditor, leasehold_operator;
