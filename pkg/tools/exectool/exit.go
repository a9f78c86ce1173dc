package exectool

import "github.com/leasehold/leasehold/pkg/tools"

// Exit codes that report an outcome. The nonzero ones avoid the codes that stand for errno values (up to 133) or
// signals (up to 192), and those used by service managers (from 200), curl, rsync and ssh.
const (
	// ExitSucceeded means that the effect exists. The output is the result.
	ExitSucceeded = 0
	// ExitRejected means that the request was permanently refused, with no effect.
	ExitRejected = 193
	// ExitNotExecuted means that nothing was done and a resend may succeed.
	ExitNotExecuted = 194
	// ExitInProgress means that the request was accepted and has not finished.
	ExitInProgress = 195
	// ExitAbsent means that a query found nothing.
	ExitAbsent = 196
	// ExitKeyConflict means that the operation ID was used for a different request.
	ExitKeyConflict = 197
	// ExitUnknown means that the outcome is unknown.
	ExitUnknown = 198
)

// meaning returns the outcome of an exit code in a mode. Unrecognised codes are Unknown.
func meaning(mode string, code int) tools.Kind {
	switch {
	case code == ExitSucceeded:
		return tools.Succeeded
	case code == ExitRejected:
		return tools.Rejected
	case code == ExitNotExecuted && mode == modeCall:
		return tools.NotExecuted
	case code == ExitInProgress:
		return tools.InProgress
	case code == ExitAbsent && mode == modeQuery:
		return tools.Absent
	case code == ExitKeyConflict:
		return tools.KeyConflict
	}
	return tools.Unknown
}
