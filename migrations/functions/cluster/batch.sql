-- After a timeout, a background loop asks for a smaller batch through two settings of its transaction
-- (internal/db/dbcall/batch.go). They affect how much is done, never a decision. Both functions are inlined.

-- batch_size returns how many rows to take instead of p_full.
CREATE OR REPLACE FUNCTION leasehold.batch_size(p_full integer) RETURNS integer
LANGUAGE sql STABLE AS $$
  SELECT least(p_full, greatest(1, p_full >> coalesce(nullif(pg_catalog.current_setting('leasehold.batch_halvings', true), '')::integer, 0)))
$$;

-- in_batch reports whether a tenant's rows may be taken. Splits 2n and 2n + 1 divide the tenants by bit n of their hash.
-- Use it where the cost of one row depends on the tenant's data.
CREATE OR REPLACE FUNCTION leasehold.in_batch(p_tenant text) RETURNS boolean
LANGUAGE sql STABLE AS $$
  SELECT CASE WHEN pg_catalog.current_setting('leasehold.batch_split', true) <> '' THEN
    (pg_catalog.hashtext(p_tenant) >> (nullif(pg_catalog.current_setting('leasehold.batch_split', true), '')::integer / 2 % 32)) & 1
      = nullif(pg_catalog.current_setting('leasehold.batch_split', true), '')::integer % 2 END IS NOT FALSE
$$;
