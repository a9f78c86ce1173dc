// Package sqlcheck runs the extension plpgsql_check on every PL/pgSQL function. PostgreSQL itself
// notices a wrong column, type or function in one only when that statement runs.
//
// It does not check dynamic SQL, and reports no warnings.
package sqlcheck
