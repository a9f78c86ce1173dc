package cli

import (
	"errors"
	"fmt"
	"regexp"
	"strings"
	"testing"

	"github.com/leasehold/leasehold/internal/config"
	"github.com/leasehold/leasehold/internal/db/dbquery"
	"github.com/leasehold/leasehold/pkg/protocol"
	"github.com/leasehold/leasehold/pkg/store"
)

func TestErrorsSuggestNextStep(t *testing.T) {
	t.Parallel()
	for _, tt := range []struct {
		err  error
		path string
		want string
	}{
		{protocol.ErrOutcomeUnknown, "leasehold task create", "before retrying"},
		{config.ErrNoDSN, "leasehold run list", "leasehold dev"},
		{usageError{errors.New("x")}, "leasehold run list", "`leasehold run list --help`"},
		{usageError{fmt.Errorf("x: %w", config.ErrNoDSN)}, "leasehold run list", "--config"},
		{notConnectedError{errors.New("x")}, "leasehold top", "leasehold config print"},
		{protocol.ErrNotFound, "leasehold run show", "leasehold run list"},
		{protocol.ErrNotFound, "leasehold task retry", "leasehold task list"},
		{protocol.ErrNotFound, "leasehold operation show", "leasehold operation list"},
		{protocol.ErrRunLive, "leasehold task retry", "leasehold run cancel"},
		{protocol.ErrOpenOperations, "leasehold task retry", "operation resolve"},
		{protocol.ErrTaskConflict, "leasehold task create", "task show"},
		{protocol.ErrSecondPerson, "leasehold operation resolve", "--actor"},
		{protocol.ErrGateClosed, "leasehold run cancel", "failover status"},
		{protocol.ErrBusy, "leasehold run cancel", "try again"},
		{protocol.ErrTerminal, "leasehold run cancel", "task retry"},
		{protocol.ErrNotAllowed, "leasehold operation resend", "operation show"},
		{protocol.ErrIntentMismatch, "leasehold operation amend", "operation show"},
		{protocol.ErrConflict, "leasehold operation resolve", "leasehold operation show"},
		{protocol.ErrInvalid, "leasehold task create", "--help"},
		{errRunFailed, "leasehold run watch", "task retry"},
	} {
		if got := nextStep(fmt.Errorf("while asked: %w", tt.err), tt.path); !strings.Contains(got, tt.want) {
			t.Errorf("%v of %s: %q, want %q in it", tt.err, tt.path, got, tt.want)
		}
	}
	for path, err := range map[string]error{"leasehold archive export": errors.New("disk full"), "leasehold rollout enforce": protocol.ErrConflict} {
		if got := nextStep(err, path); got != "" {
			t.Errorf("a guess: %q", got)
		}
	}
}

func TestAdviceFitsTheCommand(t *testing.T) {
	t.Parallel()
	commands, mention := leaves(t), regexp.MustCompile("`leasehold ([a-z]+ [a-z]+)")
	for path := range commands {
		noun, _, _ := strings.Cut(path, " ")
		for _, err := range []error{protocol.ErrOutcomeUnknown, protocol.ErrNotFound, protocol.ErrNotAllowed, protocol.ErrTerminal, protocol.ErrConflict} {
			advice := nextStep(err, "leasehold "+path)
			for _, m := range mention.FindAllStringSubmatch(advice, -1) {
				if commands[m[1]] == nil || strings.HasPrefix(m[1], "operation") && noun != "operation" || m[1] == "task retry" && noun != "run" {
					t.Errorf("%s: after %q, the advice is: %s", path, err, advice)
				}
			}
		}
	}
}

func TestReplacedDatabaseAdvisesAnotherDSN(t *testing.T) {
	t.Parallel()
	s := failoverState{Water: &store.Beat{Incarnation: 2}}
	s.Contract.Incarnation = 1
	s.Contract.State = "closed"
	if step := nextFailoverStep(s, dbquery.Progress{}); !strings.Contains(step.first, "DSN") || step.command != nextStatus {
		t.Errorf("the advice is %+v", step)
	}
}
