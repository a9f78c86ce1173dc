-- The value of tool_operations.lane. order/lane.sql says how claims use it.

-- lane_of returns a lane's name: the priority in 8 hexadecimal digits, followed by the tenant. Lanes therefore sort by priority
-- first.
CREATE OR REPLACE FUNCTION leasehold.lane_of(p_priority integer, p_tenant text) RETURNS text
LANGUAGE sql IMMUTABLE PARALLEL SAFE AS
$$ SELECT pg_catalog.lpad(pg_catalog.to_hex(p_priority + 2147483648), 8, '0') || p_tenant $$;

CREATE OR REPLACE FUNCTION leasehold.tenant_of_lane(p_lane text) RETURNS text
LANGUAGE sql IMMUTABLE PARALLEL SAFE AS $$ SELECT pg_catalog.substr(p_lane, 9) $$;

-- throttled_lane is where a call waits while its tenant is over fleet.tenant_rate (order/tenant_rate.sql). It sorts after all
-- usual lanes, and then by tenant and priority. These three functions are inlined.
CREATE OR REPLACE FUNCTION leasehold.throttled_lane(p_tenant text, p_lane text) RETURNS text
LANGUAGE sql IMMUTABLE PARALLEL SAFE AS $$ SELECT 'throttled/' || p_tenant || '/' || p_lane $$;

CREATE OR REPLACE FUNCTION leasehold.is_throttled(p_lane text) RETURNS boolean
LANGUAGE sql IMMUTABLE PARALLEL SAFE AS $$ SELECT pg_catalog.starts_with(p_lane, 'throttled/') $$;

CREATE OR REPLACE FUNCTION leasehold.usual_lane(p_lane text) RETURNS text
LANGUAGE sql IMMUTABLE PARALLEL SAFE AS $$ SELECT pg_catalog.split_part(p_lane, '/', -1) $$;
