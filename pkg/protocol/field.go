package protocol

// FieldError reports an invalid field of a task, plan or request. It matches ErrInvalid.
type FieldError struct {
	// Field is a path such as "steps[2].tool". It is empty for the whole value.
	Field string
	Err   error
}

func (e *FieldError) Error() string {
	if e.Field == "" {
		return e.Err.Error()
	}
	return e.Field + ": " + e.Err.Error()
}

func (e *FieldError) Unwrap() error { return e.Err }

// Is makes the error match ErrInvalid.
func (e *FieldError) Is(target error) bool { return target == ErrInvalid }
