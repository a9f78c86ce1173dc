package control

import (
	"fmt"
	"time"

	"github.com/leasehold/leasehold/pkg/protocol"
	"github.com/leasehold/leasehold/pkg/store"
)

// FieldError reports an invalid field of a request. Nothing was changed. It matches
// protocol.ErrInvalid.
type FieldError struct {
	// Field is spelled as in the API, such as "remote_id".
	Field   string
	Problem string
}

func (e FieldError) Error() string { return e.Field + ": " + e.Problem }

// Unwrap returns protocol.ErrInvalid.
func (FieldError) Unwrap() error { return protocol.ErrInvalid }

// CheckReason requires a reason for the audit log.
func CheckReason(by store.Actor) error {
	return require(by.Reason != "", "reason", "must be given: it goes to the audit log")
}

// ParseDuration reads a field that holds a positive duration.
func ParseDuration(field, text string) (time.Duration, error) {
	d, err := protocol.ParseDuration(text)
	return d, require(err == nil && d > 0, field, "must be a duration such as 4h or 7d")
}

func require(ok bool, field, problem string) error {
	if ok {
		return nil
	}
	return FieldError{field, problem}
}

func checkDuration(field string, d time.Duration, maxDays int) error {
	return require(d > 0 && d <= time.Duration(maxDays)*24*time.Hour, field, fmt.Sprintf("must be above zero and at most %d days", maxDays))
}

func checkLabels(filter string) error {
	if _, err := protocol.ParseLabels(filter); err != nil {
		return FieldError{"label", err.Error()}
	}
	return nil
}
