// Package dbquery has every statement that is not a released call of package store, with one file for each
// subject. None of it is public API. Package store runs the exported SQL constants, and scans their rows into its
// own types.
//
// No read for a page covers the whole history. A list follows an index from a cursor or reads the open work, and
// related rows are read by key. Counts are not exact beyond MaxCounted.
//
// The package applies no scope and no masking. That is the job of package control.
package dbquery
