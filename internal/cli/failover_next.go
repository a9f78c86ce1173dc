package cli

import (
	"context"
	"errors"

	"github.com/leasehold/leasehold/internal/control"
	"github.com/leasehold/leasehold/internal/db/dbquery"
	"github.com/leasehold/leasehold/internal/failover/contract"
	"github.com/leasehold/leasehold/internal/text/textfmt"
	"github.com/leasehold/leasehold/pkg/store"
)

// These commands are suggested as the next step. Operators paste them, so none of them decides anything in a recovery:
// none confirms the recovery, answers one of its questions or releases held calls.
const (
	nextStatus      = "failover status"
	nextAcknowledge = "failover acknowledge --fenced --reason 'the primary was replaced'"
	nextRecover     = "failover recover --fenced --reason 'commits may be lost'"
	nextQuestions   = "failover questions"
	nextOpen        = "failover open --reason 'sends may resume'"
)

// listInputs needs the name of a file, so it is never a next step.
const listInputs = "failover inputs LOG"

// failoverStep is what an operator does next. Either part may be empty.
type failoverStep struct{ first, command string }

// commandLine returns a command as this operator must type it.
func (e *env) commandLine(command string) string {
	if e.served != nil {
		return "leasehold serve exec " + command
	}
	return "leasehold " + command
}

// sayNextStep ends a failover command. The command has succeeded, so this does not fail.
func (e *env) sayNextStep(ctx context.Context, st *control.Service) {
	s, _, unread := e.failoverState(ctx, st)
	progress, err := st.RecoveryProgress(ctx)
	step := nextFailoverStep(s, progress)
	if err := errors.Join(unread, err); err != nil {
		step = failoverStep{"correct this error: " + err.Error(), nextStatus}
	}
	if step.first != "" {
		e.say("first: %s", step.first)
	}
	switch {
	case step.command == nextRecover && auditsInJob():
		e.say("next: deploy/k8s/recover.sh --fenced --reason 'commits may be lost'")
	case step.command != "":
		e.say("next: %s", e.commandLine(step.command))
	case step.first == "" && progress.HasLoss():
		e.say("the recovery has ended, but tasks that were submitted between %s and %s may be lost. To list them from the console's log: %s",
			textfmt.Timestamp(progress.Since), textfmt.Timestamp(progress.Until), e.commandLine(listInputs))
	case step.first == "":
		e.say("no further step is needed")
	}
}

func nextFailoverStep(s failoverState, p dbquery.Progress) failoverStep {
	const fence = "make sure that the old primary cannot accept writes"
	const copies = "on a copy for staging or a rehearsal, follow " + contract.CopiesPage + ". "
	const replaces = "If this server replaces the original, " + fence + `, and run "failover recover --fenced"`
	c := s.Contract
	switch {
	case c.Standby:
		return failoverStep{"connect to the primary, or fence it and promote this server", nextStatus}
	case c.Stuck:
		return failoverStep{"attach a synchronous standby, or clear synchronous_standby_names", nextStatus}
	case s.isNew():
		return failoverStep{"connect to the witness's database or restore it, or else delete the witness", nextStatus}
	case s.isBehind() && c.State != "closed":
		return failoverStep{"start a reconciler, which closes the gate. If the witness belongs to an earlier database, delete it first", nextStatus}
	case s.superseded():
		return failoverStep{"point every DSN at the database that has replaced this one. Acknowledge here only if there is none", nextStatus}
	case c.State == "closed" && c.Difference == "" && !s.isBehind():
		return failoverStep{`move the database, or let the standby catch up, fence this server and promote the standby; "failover open" calls that off`, nextStatus}
	case s.lost() && c.Drained && s.Loss.Beats == 0:
		return failoverStep{fence + `. After a planned move, give "failover acknowledge --fenced" the heartbeat that "failover close" has printed, ` +
			`as --closed-at. If work has run on any copy since, use "failover recover"`, ""}
	case s.isCopyOrRestart() && s.Water == nil:
		return failoverStep{"after a restart, a reconciler that has the last heartbeats reopens the gate within seconds. Otherwise, " + copies +
			`If this is the original server, and it was only restarted, run "failover open --original-server". ` + replaces, ""}
	case s.isCopyOrRestart():
		return failoverStep{"the witness is empty: " + copies + `If this is the original server, and it was only restarted, run "failover open --original-server". ` + replaces, ""}
	case s.lostWitness():
		return failoverStep{"the witness is empty: " + copies + replaces, ""}
	case s.lost() && c.Live.System != c.Known.System:
		return failoverStep{"restart the processes that ran before the restore, and make sure that none uses the original database", nextRecover}
	case s.lost(), s.Loss != nil && p.Unfinished && !p.Confirmed:
		return failoverStep{fence, nextRecover}
	case s.Loss != nil && c.Durability == store.DurabilityPlatform && !c.Drained:
		// Only the operator can tell a provider's failover from a restore, so the advice covers both. The provider's failover keeps
		// every commit, and a restore may lose some. The last heartbeat does not tell them apart: a restored copy can contain it too.
		return failoverStep{fence + `. After the provider's own restart or failover, run "failover acknowledge --fenced". ` +
			`If a restore, a clone, a read replica or another region replaces it, run "failover recover --fenced --assume-loss". ` +
			"For a copy beside it, follow " + contract.CopiesPage, ""}
	case s.Loss != nil:
		return failoverStep{fence, nextAcknowledge}
	case p.Unfinished && !p.Audited && !p.Confirmed:
		return failoverStep{"", nextRecover}
	case p.Unfinished && (c.State == "open" || !p.Confirmed):
		return failoverStep{"", nextQuestions}
	case c.State != "open":
		return failoverStep{"", nextOpen}
	case s.Broken != "":
		return failoverStep{"correct this: " + s.Broken, nextStatus}
	}
	return failoverStep{}
}
