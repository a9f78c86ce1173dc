package stepctx

// UndecidedError makes an error final, as workflow.Fail does, but is no decision to fail the run. If the workflow returns it
// while an undo is at stake, the run is blocked.
type UndecidedError struct {
	// Limit says why trying again cannot help until the code or a setting changes. It quotes no value, because operators see
	// it unmasked. It is empty if Err may pass, or is a [BugError].
	Limit string
	Err   error
}

// Undecided marks the last error of a step that has used up its attempts, or a programming error that is final.
func Undecided(err error) error { return &UndecidedError{Err: err} }

// Limit marks the error of one of the engine's own limits, such as a size or a schema.
func Limit(what string, err error) error { return &UndecidedError{Limit: what, Err: err} }

func (e *UndecidedError) Error() string { return e.Err.Error() }

// Unwrap returns Err.
func (e *UndecidedError) Unwrap() error { return e.Err }

// LeaseholdJournalName returns the type's name in journals. It must never change.
func (*UndecidedError) LeaseholdJournalName() string { return "leasehold.UndecidedError" }
