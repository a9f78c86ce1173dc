// Package dbquery has the SQL statements that are not part of the exported API of package store, with one file for each
// subject. None of it is public API. Package store runs the exported SQL constants, and scans their rows into its
// own types.
//
// No query for a page of results scans the whole history. A list either follows an index from a cursor, or reads only unfinished
// work. Related rows are read by key. Counts are not exact beyond MaxCounted.
//
// The package neither checks a caller's scope nor masks data. That is the job of package control.
package dbquery
