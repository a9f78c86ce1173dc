// Package localpg runs a private PostgreSQL server for development, demos and tests.
//
// # Guarantees
//
//   - [Find] returns server binaries that were verified to run, or says what to install.
//   - [Start] returns a cluster that listens only on 127.0.0.1 and requires a password. It runs as
//     an unprivileged user even if the program runs as root.
//   - The cluster never outlives the program. A supervisor reads from a pipe that only the program
//     writes to, and stops the server when the pipe closes, even after SIGKILL.
//   - A directory given by the caller is kept and can be restarted, also after a crash. A temporary
//     directory is removed, even if the program is killed.
//
// # Limitations
//
// The server is not for production. It has no TLS, tuning or backups, and a kept directory cannot
// be upgraded to another major version. The package needs a Unix system with /bin/sh.
package localpg
