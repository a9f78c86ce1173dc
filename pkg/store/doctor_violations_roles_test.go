package store_test

// roleViolations covers role memberships on every supported server version. Each violation first
// drops the roles of the previous one.
func roleViolations() []violation {
	one := func(code, name, also string, sql ...string) violation {
		return violation{code: code, name: name, make: onNothing, subject: "eve", also: also, sql: append([]string{
			`DROP ROLE IF EXISTS eve, crew, ring`, `CREATE ROLE eve LOGIN`, `CREATE ROLE crew`, `CREATE ROLE ring`,
		}, sql...)}
	}
	// since16 adds membership options to a grant on PostgreSQL 16 and later.
	since16 := func(grant, options string) string {
		return `DO $$ BEGIN IF current_setting('server_version_num')::integer >= 160000 THEN EXECUTE '` + grant + ` WITH ' || '` + options +
			`'; ELSE EXECUTE '` + grant + `'; END IF; END $$`
	}
	return []violation{
		one("acts-as-owner", "inherits", "", `GRANT leasehold_owner TO eve`),
		one("acts-as-owner", "a member of a member", "", `GRANT leasehold_owner TO crew`, `GRANT crew TO ring`, `GRANT ring TO eve`),
		one("acts-as-owner", "SET ROLE alone", "", `ALTER ROLE eve NOINHERIT`, since16(`GRANT leasehold_owner TO eve`, `INHERIT FALSE, SET TRUE`)),
		one("acts-as-owner", "ADMIN alone", "", since16(`GRANT leasehold_owner TO eve`, `INHERIT FALSE, SET FALSE, ADMIN TRUE`)),
		one("writes-all-data", "tables", "", `GRANT pg_write_all_data TO eve`),
		one("writes-all-data", "files, through a group", "", `GRANT pg_write_server_files TO crew`, `GRANT crew TO eve`),
		one("writes-all-data", "programs", "", `GRANT pg_execute_server_program TO eve`),
		one("two-roles", "by two grants", "acts-as", `GRANT leasehold_worker, leasehold_operator TO eve`),
		one("two-roles", "by a member of a member", "acts-as", `GRANT leasehold_dispatcher TO crew`, `GRANT crew, leasehold_reconciler TO eve`),
		one("acts-as", "one role, by a member of a member", "", `GRANT leasehold_callback TO crew`, `GRANT crew TO eve`),
		one("above-the-walls", "a superuser", "", `ALTER ROLE eve SUPERUSER`),
		{
			code: "above-the-walls", name: "the migrator", make: onNothing, subject: "mia", also: "acts-as", sql: []string{
				`CREATE ROLE mia LOGIN CREATEROLE`, `GRANT leasehold_owner TO mia`,
				`DO $$ BEGIN EXECUTE format('ALTER DATABASE %I OWNER TO mia', current_database()); END $$`,
			},
		},
		{
			code: "acts-as-owner", name: "the migrator works as well", make: onNothing, subject: "mia", also: "acts-as",
			sql: []string{`GRANT leasehold_worker TO mia`},
		},
		{code: "two-roles", name: "a group logs in", make: onNothing, subject: "leasehold_worker", sql: []string{`ALTER ROLE leasehold_worker LOGIN`}},
		{code: "acts-as-owner", name: "the owner logs in", make: onNothing, subject: "leasehold_owner", sql: []string{`ALTER ROLE leasehold_owner LOGIN`}},
		{
			code: "write-grant", name: "to a group, and so to its member", make: onNothing, subject: "leasehold.run_waits", sql: []string{
				`DROP ROLE IF EXISTS eve, crew, ring`, `CREATE ROLE eve LOGIN`, `CREATE ROLE crew`, `GRANT crew TO eve`,
				`GRANT DELETE ON leasehold.run_waits TO crew`,
			},
		},
	}
}
