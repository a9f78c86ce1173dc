// Package migrations embeds the database schema and applies it.
//
// # Guarantees
//
//   - Any number of processes may call [Up] at once, and any of them may be killed at any time.
//     Each versioned migration is applied once, the other processes finish, and no lock remains.
//   - A failed statement rolls back its transaction. To recover, fix the cause and call Up again.
//   - If Up fails in a release that raises [MinProtocol], the previous release still works.
//   - On a current database, Up makes a few reads and takes no lock, so every pod may call it at
//     start-up.
//   - Up does not change a database that is newer than this program, so older functions never
//     replace newer ones.
//   - Up may run under load. It waits at most 100 ms for a table lock, then rolls back and retries.
//   - Up leaves exactly the embedded functions and triggers, apart from those of users. It drops no object of a user, and
//     does not wait for older programs to stop.
//   - Up and [ApplyRoles] change nothing while a login of one installation could act in another on the same server.
//   - The wait for another migration is bounded, and its error names the lock holder.
//
// # Limitations
//
//   - [Down] returns only to the previous release, and only while no process is connected.
//   - A function in the schema leasehold counts as Leasehold's if leasehold_owner owns it. So does a trigger that
//     executes such a function on one of Leasehold's tables.
//   - Two builds with the same [Protocol] overwrite each other's functions, so a release that
//     changes anything here must raise it.
//   - Up needs a dedicated session. Connect to PostgreSQL directly, not through a pooler in
//     transaction mode.
package migrations

import "embed"

// files holds three kinds of SQL. roles.sql is idempotent and runs first. Each file in schema is
// applied once, in order. The files in functions are reinstalled in path order after any change.
//
//go:embed roles.sql schema/*.sql functions/*/*.sql
var files embed.FS
