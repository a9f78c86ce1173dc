package workflow

import (
	"errors"
	"fmt"
	"reflect"
)

// After an execution, the engine and the worker call the methods of the workflow's error, outside the guard that recovers a panic.
// A panic there would end the process with all of its executions. So the methods are tried first, inside the guard.

// maxErrorLinks bounds the errors that one error may wrap, directly or not. errors.Is would never return from a cycle.
const maxErrorLinks = 1 << 20

// unmatchedError is a target that no user's error matches.
type unmatchedError struct{ _ byte }

func (*unmatchedError) Error() string { return "unmatched" }

// usableError returns err if its methods, and those of the errors that it wraps, can be called. Otherwise it returns a bug, which
// does not wrap err.
func usableError(err error) (usable error) {
	if _, continues := err.(*continuation); err == nil || continues { //nolint:errorlint // no method of err may be called yet
		return err
	}
	defer func() {
		if p := recover(); p != nil {
			usable = bug("a method of its error panics", fmt.Errorf("a method of an error in %T: %s", err, panicError(p).Error()))
		}
	}()
	links := 0
	for todo := []error{err}; len(todo) > 0; links++ {
		link := todo[len(todo)-1]
		switch {
		// The engine reads the fields of its own errors. Another wrapped nil pointer does harm only if a method below panics.
		case isNilPointer(link) && (links == 0 || reflect.TypeOf(link).Elem().PkgPath() == reflect.TypeFor[Run]().PkgPath()):
			return bug("its error is a nil pointer", fmt.Errorf("a nil %T is returned as an error. Declare the variable as error, or return nil", link))
		case links > maxErrorLinks:
			return bug("its error wraps itself", fmt.Errorf("an error of type %T wraps itself", link))
		}
		todo = append(todo[:len(todo)-1], causesOf(link)...)
	}
	recordError(err, 0, encodeFields)
	_, _ = errors.AsType[*unmatchedError](err)
	_ = errors.Is(err, new(unmatchedError))
	return err
}
