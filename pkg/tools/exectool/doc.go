// Package exectool provides the adapter for local commands.
//
// Each call starts the command at most once, without a shell, with the operation as JSON on standard input. Time and
// memory are bounded. The Exit constants map exit codes to outcomes. Any other code, a signal, a timeout or malformed
// output gives the outcome "unknown". If the command cannot start, the outcome is "not sent".
//
// Killing a command does not stop the remote requests that it has already made, so max_request must cover how long those
// can take. Nor does it stop children outside the command's process group. A frozen dispatcher enforces no timeout.
package exectool
