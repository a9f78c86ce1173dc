// Package snapshot restarts a server and restores its disk, under processes that have only a DSN and no witness.
package snapshot
