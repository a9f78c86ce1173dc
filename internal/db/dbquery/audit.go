package dbquery

// AuditSQL reads a page of the audit log.
const AuditSQL = `WITH walked AS MATERIALIZED (
    SELECT x.* FROM leasehold.audit_log x WHERE x.audit_id < $1 ORDER BY x.audit_id DESC LIMIT $2)
  SELECT w.audit_id, w.actor, w.database_role, w.action, coalesce(w.task_id, ''), w.run_id, coalesce(w.operation_id, ''), w.reason,
    w.detail, w.created_at
  FROM walked w
  WHERE ($3 = '' OR w.actor = $3) AND ($4 = '' OR w.action = $4) AND ($5 = '' OR w.task_id = $5)
    AND ($6::uuid IS NULL OR w.run_id = $6) AND ($7 = '' OR w.operation_id = $7)
  ORDER BY w.audit_id DESC LIMIT $8`

// AuditEdgeSQL finds the last entry that AuditSQL scans. It returns no row if the log ends first.
const AuditEdgeSQL = `SELECT audit_id FROM leasehold.audit_log WHERE audit_id < $1 ORDER BY audit_id DESC OFFSET $2 - 1 LIMIT 1`
