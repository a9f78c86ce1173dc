// Package exectool provides the adapter for local commands.
//
// Each call starts the command at most once, without a shell, with the operation
// as JSON on standard input. Time and memory are bounded. The Exit constants map
// exit codes to outcomes. Other codes, signals, timeouts and malformed output are
// unknown. A command that cannot start is not sent.
//
// Killing a command does not stop its remote requests, which max_request must
// cover, or children outside its process group. A frozen dispatcher enforces no
// timeout.
package exectool
