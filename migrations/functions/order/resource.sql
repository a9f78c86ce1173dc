-- A tool with resource_key has one operation in flight on each resource.

CREATE OR REPLACE FUNCTION leasehold.resource_hash(p_tool text, p_resource text) RETURNS bigint
LANGUAGE sql IMMUTABLE SET search_path = pg_catalog, leasehold, pg_temp AS
$$ SELECT hashtextextended(p_tool || ' ' || p_resource, 0) $$;

-- resource_is_busy reports whether an operation on the resource is dispatching or unknown, or has a late attempt that can still act.
CREATE OR REPLACE FUNCTION leasehold.resource_is_busy(p_tool text, p_resource text) RETURNS boolean
LANGUAGE plpgsql STABLE SET search_path = pg_catalog, leasehold, pg_temp SET enable_seqscan = off AS $$
BEGIN
  RETURN p_resource IS NOT NULL AND (
    EXISTS (SELECT FROM tool_operations b WHERE b.tool_name = p_tool AND b.resource_key = p_resource AND b.status IN ('dispatching','unknown'))
    OR EXISTS (SELECT FROM busy_resources b WHERE b.resource_hash = resource_hash(p_tool, p_resource) AND b.busy_until > now()));
END $$;

-- try_resource tries to lock a resource. It returns true if it got the lock and the resource is not busy. The lock keeps two
-- claims from taking the resource at once. The function must be VOLATILE, so that it sees commits made before it got the lock.
CREATE OR REPLACE FUNCTION leasehold.try_resource(p_tool text, p_resource text) RETURNS boolean
LANGUAGE plpgsql VOLATILE SET search_path = pg_catalog, leasehold, pg_temp AS $$
BEGIN
  IF NOT pg_try_advisory_xact_lock(resource_hash(p_tool, p_resource)) THEN
    RETURN false;
  END IF;
  RETURN NOT resource_is_busy(p_tool, p_resource);
END $$;

-- keep_resource keeps the resource of p busy until p_until, even if p ends before then. It also deletes the rows that have expired.
CREATE OR REPLACE FUNCTION leasehold.keep_resource(p leasehold.tool_operations, p_until timestamptz) RETURNS void
LANGUAGE plpgsql VOLATILE SET search_path = pg_catalog, leasehold, pg_temp AS $$
BEGIN
  IF p.resource_key IS NOT NULL AND p_until > now() THEN
    INSERT INTO busy_resources AS b VALUES (resource_hash(p.tool_name, p.resource_key), p_until)
    ON CONFLICT (resource_hash) DO UPDATE SET busy_until = greatest(b.busy_until, p_until);
    DELETE FROM busy_resources b
    WHERE b.resource_hash = ANY (ARRAY(SELECT x.resource_hash FROM busy_resources x WHERE x.busy_until <= now() LIMIT 100 FOR UPDATE SKIP LOCKED));
  END IF;
END $$;

CREATE OR REPLACE TRIGGER busy_resources_untruncated BEFORE TRUNCATE ON leasehold.busy_resources
  FOR EACH STATEMENT EXECUTE FUNCTION leasehold.refuse_illegal('the table cannot be truncated');
