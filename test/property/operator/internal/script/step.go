// Package script is a Go workflow that executes generated steps, and reports what it is told about them.
package script

// Kinds of [Step]. A call has none.
const (
	// Wait receives [Signal].
	Wait = "wait"
	// Child runs Steps in a child.
	Child = "child"
	// Abandon starts a child, receives [Signal], and then cancels and compensates the child.
	Abandon = "abandon"
	// Continue runs the remaining steps after a continue-as-new.
	Continue = "continue"
	// Expect receives the signal that has the step's id as its name.
	Expect = "expect"
	// Delegate runs Steps in a child, and cancels it at a timeout.
	Delegate = "delegate"
	// Loop receives Times signals, named as for Expect. It calls Tool with the data of each.
	Loop = "loop"
	// Tick calls Tool with a request that names the tick of a scheduled task.
	Tick = "tick"
	// Read is a local step that depends on the service, and meets Fault there.
	Read = "read"
	// Fail fails the run on purpose.
	Fail = "fail"
)

// Signal is the name of the signal without data.
const Signal = "go"

// Amount is the amount of every request that has not been amended.
const Amount = 900

// Step is a call, or one of the kinds above.
type Step struct {
	// ID is unique in a job, and names the effect that a call is meant to have.
	ID   string `json:"id"`
	Kind string `json:"kind,omitempty"`
	Tool string `json:"tool,omitempty"`
	// Undo is the tool of the call's compensation.
	Undo     string `json:"undo,omitempty"`
	Approval bool   `json:"approval,omitempty"`
	// Derived gives the call a step id from its request, as a Python call has.
	Derived bool `json:"derived,omitempty"`
	// Fault and UndoFault say how the service mistreats the call and its compensation.
	Fault     string `json:"fault,omitempty"`
	UndoFault string `json:"undo_fault,omitempty"`
	// Optional lets the workflow go on after the step has failed.
	Optional bool `json:"optional,omitempty"`
	// Timeout lets the workflow go on if the call takes long.
	Timeout bool `json:"timeout,omitempty"`
	// TimeoutSeconds lengthens that timeout, for a case in which the response must come first even on a slow machine.
	// It is also the timeout of an Expect or a Delegate.
	TimeoutSeconds int `json:"timeout_seconds,omitempty"`
	// After is the id of an Expect or a Delegate. The call is made only if that has ended in time, or with Late only if it has not.
	After string `json:"after,omitempty"`
	Late  bool   `json:"late,omitempty"`
	Times int    `json:"times,omitempty"`
	// Revert compensates the call as soon as it has succeeded.
	Revert bool `json:"revert,omitempty"`
	// Rollback makes the workflow compensate its previous call when this one fails, and return an error of its own with the failure.
	Rollback bool `json:"rollback,omitempty"`
	// Independent starts a child with IndependentUndo.
	Independent bool `json:"independent,omitempty"`
	// Talks makes a child and its parent exchange signals; see family.go.
	Talks bool   `json:"talks,omitempty"`
	Steps []Step `json:"steps,omitempty"`
	// OneAttempt gives a Read a policy, which its first error uses up.
	OneAttempt bool `json:"one_attempt,omitempty"`
}

// Calls returns the calls among steps and their descendants.
func Calls(steps []Step) (calls []Step) {
	for _, s := range steps {
		if s.Kind == "" {
			calls = append(calls, s)
		}
		calls = append(calls, Calls(s.Steps)...)
	}
	return calls
}

// Request is the body of a call.
type Request struct {
	Step   string `json:"step"`
	Amount int    `json:"amount"`
	// Undoes is the id of the effect that a compensation undoes.
	Undoes string `json:"undoes,omitempty"`
}

// Receipt is the part of a response that identifies the effect.
type Receipt struct {
	ID string `json:"id"`
}

// Receipts is the result of a run: the effects that it relies on, by step. A plan's has this form too.
type Receipts struct {
	Steps map[string]Receipt `json:"steps"`
}

// Outcomes of a [Report].
const (
	Succeeded = "succeeded"
	Undone    = "undone"
	NoEffect  = "had no effect"
	// Misheard means that the signals between the step's child and its parent were lost, repeated or swapped.
	Misheard = "misheard"
)

// Report is what a caller was told about a step.
type Report struct {
	Step, Outcome string
	// Effect is the id in the result of a success.
	Effect string
}
