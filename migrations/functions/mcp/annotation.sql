-- Annotations of trusted MCP servers. Workers cannot contact a server, so dispatchers record which tools the server marks as
-- read-only. A worker reads that list when it copies a tool's capabilities into a new operation, and only if the worker's own
-- configuration trusts the tool's annotations.

-- record_read_only_tools replaces the list of one server.
CREATE OR REPLACE FUNCTION leasehold.record_read_only_tools(p_pattern text, p_tools text[]) RETURNS void
LANGUAGE plpgsql VOLATILE SECURITY DEFINER SET search_path = pg_catalog, leasehold, pg_temp SET jit = off
SET lock_timeout = '2s' AS $$
BEGIN
  IF EXISTS (SELECT FROM unnest(p_tools) AS t(name) WHERE tool_pattern(t.name) IS DISTINCT FROM p_pattern) THEN
    RAISE EXCEPTION 'tools must match the pattern %', p_pattern USING ERRCODE = 'LH003';
  END IF;
  PERFORM pg_current_xact_id();
  PERFORM enter_gate(false);
  INSERT INTO tool_annotations AS a (pattern, read_only) VALUES (p_pattern, coalesce(p_tools, '{}'))
  ON CONFLICT (pattern) DO UPDATE SET read_only = excluded.read_only WHERE a.read_only <> excluded.read_only;
END $$;
GRANT EXECUTE ON FUNCTION leasehold.record_read_only_tools TO leasehold_dispatcher;

CREATE OR REPLACE FUNCTION leasehold.read_only_tools() RETURNS SETOF text
LANGUAGE sql STABLE SECURITY DEFINER SET search_path = pg_catalog, leasehold, pg_temp SET jit = off AS
$$ SELECT unnest(a.read_only) FROM tool_annotations a $$;
GRANT EXECUTE ON FUNCTION leasehold.read_only_tools TO leasehold_worker;
