-- +goose Up

-- tables/undo.sql describes the table.
CREATE TABLE leasehold.family_undos (
  run_id    uuid NOT NULL,
  step_id   text COLLATE "C" NOT NULL,
  root_task text COLLATE "C" NOT NULL,
  inherited boolean NOT NULL,
  PRIMARY KEY (run_id, step_id)
);
CREATE INDEX family_undos_root_idx ON leasehold.family_undos (root_task);

-- Fill it for the families that have a live member.
WITH RECURSIVE above(task_id) AS (
  SELECT r.task_id FROM leasehold.worker_leases l JOIN leasehold.agent_runs r USING (run_id)
  UNION
  SELECT p.task_id FROM above a JOIN leasehold.child_tasks c USING (task_id) JOIN leasehold.agent_runs p ON p.run_id = c.parent_run_id
), member(root_task, task_id) AS (
  SELECT DISTINCT a.task_id, a.task_id FROM above a JOIN leasehold.agent_runs r USING (task_id)
  WHERE NOT EXISTS (SELECT FROM leasehold.child_tasks c WHERE c.task_id = a.task_id)
    AND EXISTS (SELECT FROM leasehold.child_tasks c WHERE c.parent_run_id = r.run_id)
  UNION
  SELECT m.root_task, c.task_id FROM member m JOIN leasehold.agent_runs r USING (task_id) JOIN leasehold.child_tasks c ON c.parent_run_id = r.run_id
)
INSERT INTO leasehold.family_undos (run_id, step_id, root_task, inherited)
SELECT r.run_id, split_part(c.call ->> 'operation_id', '/', 3), m.root_task, c.call @> '{"compensate":{"inherited":true}}'
FROM member m JOIN leasehold.agent_runs r USING (task_id) JOIN leasehold.run_journal j USING (run_id),
     jsonb_path_query(j.payload, '$.calls[*] ? (exists(@.compensate))') AS c(call)
WHERE j.kind = 'plan' AND (c.call @> '{"compensate":{"inherited":true}}'
  OR EXISTS (SELECT FROM leasehold.agent_runs x WHERE x.task_id = r.task_id AND x.finished_at IS NULL))
ON CONFLICT DO NOTHING;

-- +goose Down

-- +goose StatementBegin
DO $$
DECLARE
  -- The previous release would block these runs for good: it cannot match a call with the version that trying it again has given it.
  v_tasks text := (
    SELECT string_agg(DISTINCT r.task_id, ', ') FROM leasehold.agent_runs r
    WHERE r.task_id IN (SELECT x.task_id FROM leasehold.agent_runs x WHERE x.finished_at IS NULL)
      AND EXISTS (SELECT FROM leasehold.run_journal j WHERE j.run_id = r.run_id AND j.kind = 'plan' AND j.payload @? '$.calls[*].requested_version'));
BEGIN
  IF v_tasks IS NOT NULL THEN
    RAISE EXCEPTION 'these tasks have made a call again, which the previous release cannot replay; let them finish, or cancel them: %', v_tasks;
  END IF;
END $$;
-- +goose StatementEnd

DROP TABLE leasehold.family_undos;
