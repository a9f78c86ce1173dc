-- Errors for invalid arguments (LH003) and for writes that a trigger refuses (LH004).

-- require_field raises an error that names the field unless p_ok is true.
CREATE OR REPLACE FUNCTION leasehold.require_field(p_field text, p_ok boolean, p_problem text) RETURNS void
LANGUAGE plpgsql VOLATILE SET search_path = pg_catalog, leasehold, pg_temp SET jit = off AS $$
BEGIN
  IF p_ok IS NOT TRUE THEN
    RAISE EXCEPTION '%: %', p_field, p_problem USING ERRCODE = 'LH003', COLUMN = p_field;
  END IF;
END $$;

-- is_printable reports whether text has 1 to p_bytes bytes and no control or invisible characters.
CREATE OR REPLACE FUNCTION leasehold.is_printable(p_text text, p_bytes integer) RETURNS boolean
LANGUAGE plpgsql IMMUTABLE SET search_path = pg_catalog, leasehold, pg_temp SET jit = off SET standard_conforming_strings = on AS $$
BEGIN
  RETURN octet_length(p_text) BETWEEN 1 AND p_bytes AND p_text !~
    '[\u0001-\u001f\u007f-\u00a0\u00ad\u061c\u1680\u180e\u2000-\u200f\u2028-\u202f\u205f-\u206f\u3000\ue000-\uf8ff\ufeff\ufff9-\ufffb\U000e0000-\U000e007f]';
END $$;

CREATE OR REPLACE FUNCTION leasehold.refuse(p_op text, p_table text, p_why text) RETURNS void
LANGUAGE plpgsql SET search_path = pg_catalog, leasehold, pg_temp SET jit = off AS $$
BEGIN
  RAISE EXCEPTION '% on %: %', p_op, p_table, p_why USING ERRCODE = 'LH004';
END $$;

-- refuse_value raises the error of a CHECK constraint, for an invalid value from the caller.
CREATE OR REPLACE FUNCTION leasehold.refuse_value(p_table text, p_why text) RETURNS void
LANGUAGE plpgsql SET search_path = pg_catalog, leasehold, pg_temp SET jit = off AS $$
BEGIN
  RAISE EXCEPTION '%: %', p_table, p_why USING ERRCODE = 'check_violation';
END $$;

CREATE OR REPLACE FUNCTION leasehold.refuse_illegal() RETURNS trigger
LANGUAGE plpgsql SET search_path = pg_catalog, leasehold, pg_temp SET jit = off AS $$
BEGIN
  RAISE EXCEPTION '% on %: %', TG_OP, TG_TABLE_NAME, TG_ARGV[0] USING ERRCODE = 'LH004';
END $$;
