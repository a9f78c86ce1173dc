// Package cli implements the operator's command, `leasehold`.
//
// Data goes to standard output and everything else to standard error. Output is a table on a
// terminal and tab-separated values in a pipe. With -o json it is a stable document with snake_case
// keys, RFC 3339 times in UTC and IDs as strings. Every change is recorded in the audit log with
// its actor and reason. The exit code classifies the result; see the Exit constants.
//
// The package changes no state itself. Commands call the store with the operator's database role,
// or a server's API.
package cli
