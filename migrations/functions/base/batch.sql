-- After a timeout, a background loop asks for a smaller batch by setting leasehold.batch_halvings or leasehold.batch_split in its
-- transaction (internal/db/dbcall/batch.go). These change only how many rows a call handles. PostgreSQL inlines these functions.

-- batch_size returns how many rows to take instead of p_full.
CREATE OR REPLACE FUNCTION leasehold.batch_size(p_full integer) RETURNS integer
LANGUAGE sql STABLE AS $$
  SELECT least(p_full, greatest(1, p_full >> coalesce(nullif(pg_catalog.current_setting('leasehold.batch_halvings', true), '')::integer, 0)))
$$;

-- in_batch reports whether a tenant's rows may be taken. If leasehold.batch_split is set, only half of the tenants may: the
-- values 2n and 2n + 1 select those whose hash has 0 or 1 in bit n. Use it where the cost of one row depends on the tenant's data.
CREATE OR REPLACE FUNCTION leasehold.in_batch(p_tenant text) RETURNS boolean
LANGUAGE sql STABLE AS $$
  SELECT CASE WHEN pg_catalog.current_setting('leasehold.batch_split', true) <> '' THEN
    (pg_catalog.hashtext(p_tenant) >> (nullif(pg_catalog.current_setting('leasehold.batch_split', true), '')::integer / 2 % 32)) & 1
      = nullif(pg_catalog.current_setting('leasehold.batch_split', true), '')::integer % 2 END IS NOT FALSE
$$;

-- lock_wait_ms is how long a function that handles p_items items may wait for a row lock. It is 0 unless there is
-- exactly one item. In a batch, a wait would delay the other items, and could deadlock.
CREATE OR REPLACE FUNCTION leasehold.lock_wait_ms(p_items integer, p_lock_timeout_ms integer) RETURNS integer
LANGUAGE sql IMMUTABLE AS $$ SELECT CASE WHEN p_items = 1 AND p_lock_timeout_ms > 0 THEN p_lock_timeout_ms ELSE 0 END $$;
