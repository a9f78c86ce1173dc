package plan

import (
	"encoding/json"
	"errors"
	"fmt"
	"reflect"
	"strings"

	"github.com/leasehold/leasehold/pkg/protocol"
)

// maxProblems is the number of problems after which no further step is parsed.
const maxProblems = 100

func problem(i int, field, format string, args ...any) error {
	return fieldProblem(fmt.Sprintf("steps[%d].%s", i, field), fmt.Errorf(format, args...))
}

func fieldProblem(field string, cause error) error {
	return fmt.Errorf("plan: %w", &protocol.FieldError{Field: field, Err: fmt.Errorf("%w: %w", protocol.ErrInvalid, cause)})
}

// decodeProblem restates an error of encoding/json without Go type names.
func decodeProblem(field string, err error) error {
	mismatch, ok := errors.AsType[*json.UnmarshalTypeError](err)
	if !ok {
		return fieldProblem(field, errors.New(strings.TrimPrefix(err.Error(), "json: ")))
	}
	want := map[reflect.Kind]string{
		reflect.String: "text: put it in quotes",
		reflect.Bool:   "true or false",
		reflect.Int32:  "a whole number between 1 and 2147483647",
		reflect.Slice:  "a list",
		reflect.Struct: "an object",
	}[mismatch.Type.Kind()]
	return fieldProblem(strings.Trim(field+"."+mismatch.Field, "."), errors.New("must be "+want))
}
