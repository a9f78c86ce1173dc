package cli

import (
	"errors"
	"slices"
	"strings"

	"github.com/leasehold/leasehold/internal/config"
	"github.com/leasehold/leasehold/migrations"
	"github.com/leasehold/leasehold/pkg/client"
	"github.com/leasehold/leasehold/pkg/protocol"
)

// notConnectedError marks a failure to connect to the database.
type notConnectedError struct{ error }

func (e notConnectedError) Unwrap() error { return e.error }

// inspectors names the commands that show and list the subjects of a group of commands.
var inspectors = map[string]struct{ show, list string }{
	"task":      {"task show", "task list"},
	"run":       {"run show", "run list"},
	"operation": {"operation show", "operation list"},
	"schedule":  {"schedule show", "schedule list"},
	"queue":     {"queue list", "queue list"},
	"tool":      {"tool list", "tool list"},
	"archive":   {list: "task list"},
	"failover":  {show: "failover status"},
}

// nextStep returns advice on what to do after the command named path failed with err, or "". If the action's outcome is
// unknown, the advice is to check it before retrying.
func nextStep(err error, path string) string {
	_, noun, _ := strings.Cut(path, " ")
	noun, _, _ = strings.Cut(noun, " ")
	var (
		usage usageError
		away  notConnectedError
	)
	switch {
	case errors.Is(err, protocol.ErrOutcomeUnknown):
		if show := inspectors[noun].show; show != "" {
			return "check whether the change was applied (`leasehold " + show + "`) before retrying"
		}
		return "check whether the change was applied before retrying"
	case errors.Is(err, migrations.ErrProgramOld):
		return "" // the error names its remedy
	case errors.Is(err, config.ErrNoDSN):
		return "set the database with --config FILE or LEASEHOLD_DATABASE_DSN, or start a local one with `leasehold dev`"
	case config.IsInvalid(err):
		return "`leasehold config validate` lists all errors; docs/reference/configuration.md describes each key"
	case lacksReason(err):
		return "with --server, this command needs --reason TEXT, of at most 2,000 characters"
	case errors.As(err, &usage), errors.Is(err, protocol.ErrInvalid):
		return "`" + path + " --help` has examples"
	case errors.As(err, &away):
		return "check that the database is running and the login is correct; `leasehold config print` shows the connection string's source"
	case errors.Is(err, errWouldBlock):
		return changeGuide + " has the cure for each change"
	case errors.Is(err, protocol.ErrRunLive):
		return "wait for the run (`leasehold run watch RUN`) or see what cancelling it would undo (`leasehold run cancel RUN --dry-run`)"
	case errors.Is(err, protocol.ErrOpenOperations):
		return "wait for the open operations (`leasehold operation show OPERATION`), or decide unknown ones with `leasehold operation resolve`, " +
			"also those that are marked compensated"
	case errors.Is(err, protocol.ErrTaskConflict):
		return "compare with `leasehold task show TASK`; a different definition needs a new task_id"
	case errors.Is(err, protocol.ErrSecondPerson):
		return "ask a second operator to run the same command with their own --actor or token"
	case errors.Is(err, protocol.ErrGateClosed) && !strings.HasSuffix(path, nextStatus):
		return "`leasehold failover status` shows why the gate is closed"
	case errors.Is(err, protocol.ErrBusy):
		return "nothing was changed; try again"
	case errors.Is(err, errRunFailed), errors.Is(err, errRunCancelled):
		return "`leasehold run show RUN` shows the history; `leasehold task retry TASK` starts a new run"
	}
	return inspectAdvice(err, noun)
}

// lacksReason reports whether a server refused the request's reason.
func lacksReason(err error) bool {
	problem, ok := errors.AsType[*client.Problem](err)
	return ok && slices.ContainsFunc(problem.Errors, func(f client.Fault) bool { return f.Location == "body.reason" })
}

// inspectAdvice names the command that shows the subject of err, in the group of commands noun.
func inspectAdvice(err error, noun string) string {
	inspector := inspectors[noun]
	show := "`leasehold " + inspector.show + "`"
	refused := errors.Is(err, protocol.ErrNotAllowed) || errors.Is(err, protocol.ErrIntentMismatch)
	switch {
	case errors.Is(err, protocol.ErrNotFound) && inspector.list != "":
		return "`leasehold " + inspector.list + "` shows the existing ones"
	case inspector.show == "":
		return "" // the errors of these commands name the obstacle and its remedy
	case errors.Is(err, protocol.ErrTerminal) && noun == "run":
		return show + " shows the outcome; `leasehold task retry` starts a new run"
	case errors.Is(err, protocol.ErrTerminal):
		return show + " shows the outcome"
	case refused && noun == "task":
		return "" // the refusal of a retry names the flags that work
	case refused && noun == "failover":
		return "`leasehold failover questions` shows the current questions"
	case refused && noun == "operation":
		return "`leasehold operation show OPERATION` lists the available actions"
	case refused, errors.Is(err, protocol.ErrConflict):
		return "check the current state (" + show + ") before trying again"
	}
	return ""
}
