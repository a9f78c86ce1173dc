package workflowtest

import (
	"encoding/json"
	"fmt"
	"slices"

	"github.com/leasehold/leasehold/pkg/protocol"
)

// family returns t and its descendants.
func (t *task) family() []*task {
	members := []*task{t}
	for _, l := range t.lines {
		for _, child := range l.children {
			members = append(members, child.family()...)
		}
	}
	return members
}

func (t *task) familyOperations() (ops []*operation) {
	for _, member := range t.family() {
		for _, l := range member.lines {
			ops = append(ops, l.operations...)
		}
	}
	return ops
}

// effects lists what t's family has done or still may, like the SQL function read_events.
func (t *task) effects() (effects []protocol.Effect) {
	for _, member := range t.family() {
		if !member.status.Terminal() {
			effects = append(effects, protocol.Effect{TaskID: member.id})
		}
		for _, l := range member.lines {
			for _, op := range l.operations {
				if op.Status == protocol.OperationSucceeded || !op.Status.Final() || op.Waited || op.Repeats != "" {
					effects = append(effects, protocol.Effect{TaskID: member.id, OperationID: op.ID, Tool: op.Tool, Status: op.Status, Undone: t.env.isUndone(op)})
				}
			}
		}
	}
	return effects[:min(len(effects), 100)]
}

// isUndone reports whether the undo of op has succeeded or is under way.
func (e *Env) isUndone(op *operation) bool {
	return op.undone || op.ownUndo().Status == protocol.OperationSucceeded ||
		slices.ContainsFunc(e.compensations, func(c *compensation) bool { return slices.Contains(c.operations, op) })
}

// compensated reports whether t has ended, and no compensation in its family is unfinished.
func (t *task) compensated() bool {
	return t.status.Terminal() && !t.isStopping() && !slices.ContainsFunc(t.family(), (*task).isUndoing)
}

// isUndoing reports whether t has yet to be cancelled or compensated.
func (t *task) isUndoing() bool {
	c := t.line().compensation
	return t.cancelling && !t.status.Terminal() || c != nil && len(c.operations) > 0
}

// effectsLeft lists the effects that remain in t's family after t has been compensated, like the SQL function effects_left.
func (t *task) effectsLeft() (left []protocol.Effect) {
	succeeded, anyUndone := t.status == protocol.RunSucceeded, false
	var others []protocol.Effect
	var visit func(member *task, discharged bool)
	visit = func(member *task, discharged bool) {
		if succeeded && !member.status.Terminal() {
			left = append(left, protocol.Effect{TaskID: member.id})
		}
		for _, l := range member.lines {
			due := l.compensable(!succeeded)
			for _, op := range l.operations {
				switch effect := (protocol.Effect{TaskID: member.id, OperationID: op.ID, Tool: op.Tool, Status: op.Status}); {
				case op.undone || op.ownUndo().Status == protocol.OperationSucceeded:
					anyUndone = true
				case !discharged && slices.Contains(due, op), succeeded && t.reusesFromOutside(op):
					left = append(left, effect)
				case op.Status == protocol.OperationSucceeded || op.inFlight():
					others = append(others, effect)
				}
			}
			for _, child := range l.children {
				visit(child, discharged || child.discharged)
			}
		}
	}
	visit(t, false)
	if succeeded && !anyUndone {
		return append(left, others...)
	}
	return left
}

// reusesFromOutside reports whether op was stopped as a repeat of an effect that stands outside t's family.
func (t *task) reusesFromOutside(op *operation) bool {
	return slices.ContainsFunc(t.env.holders[op.intent], func(holder *operation) bool {
		return holder.ID == op.Repeats && holder.stands() && !slices.Contains(t.family(), holder.line.task)
	})
}

// succeededBelow returns the successful runs whose undos l inherits: those of its own task before a continue-as-new, and those
// of its descendants. It skips a child that has not succeeded or was discharged, together with that child's descendants.
func (l *line) succeededBelow() []*line {
	below := slices.Clone(l.task.lines[:len(l.task.lines)-1])
	for _, own := range l.task.lines {
		for _, child := range own.children {
			if child.status == protocol.RunSucceeded && !child.discharged {
				below = append(append(below, child.line()), child.line().succeededBelow()...)
			}
		}
	}
	return below
}

// maxUnreceived limits a live task's unreceived signals of one name.
const maxUnreceived = 10_000

// send mirrors the SQL function send_family_signal. child is empty for a signal to the parent.
func (t *task) send(child protocol.TaskID, name string, data json.RawMessage) error {
	var to *task
	if child == "" {
		to = t.parent.task
	} else {
		to = t.child(child)
	}
	unreceived := 0
	for _, e := range to.mailbox {
		if e.Name == name {
			unreceived++
		}
	}
	if unreceived >= maxUnreceived && !to.status.Terminal() {
		return fmt.Errorf("%w: signal: the receiver has 10,000 unreceived signals of this name", protocol.ErrInvalid)
	}
	to.deliver(protocol.Event{Name: name, Data: data, Sender: familySender + string(t.id), FromSubmitter: true})
	return nil
}

// familySender begins the sender of a signal from a parent or child.
const familySender = "task "

func (t *task) tellParent() {
	if t.parent != nil {
		t.parent.task.deliver(protocol.Event{Name: string(t.id), Status: t.status, Data: t.result})
	}
}

// hasUndosAtStake reports whether a failure could start an undo in the task's family, like the SQL function has_undos_at_stake.
func (e *Env) hasUndosAtStake() bool {
	return slices.ContainsFunc(e.tasks[0].familyOperations(), func(op *operation) bool {
		l := op.line
		open := slices.Contains(l.compensable(false), op) || op.undo != nil && op.Status == protocol.OperationPrepared
		return open && (op.undo.Inherited && !l.task.discharged || l == l.task.line() && !l.task.status.Terminal())
	})
}
