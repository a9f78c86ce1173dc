package control

import (
	"errors"
	"fmt"
	"time"

	"github.com/leasehold/leasehold/pkg/protocol"
	"github.com/leasehold/leasehold/pkg/store"
)

// invalidField refuses a request before anything has changed. field is spelled as in the API, such
// as "remote_id".
func invalidField(field, problem string) error {
	return &protocol.FieldError{Field: field, Err: errors.New(problem)}
}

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
	return invalidField(field, problem)
}

func checkDuration(field string, d time.Duration, maxDays int) error {
	return require(d > 0 && d <= time.Duration(maxDays)*24*time.Hour, field, fmt.Sprintf("must be above zero and at most %d days", maxDays))
}

func checkLabels(filter string) error {
	if _, err := protocol.ParseLabels(filter); err != nil {
		return invalidField("label", err.Error())
	}
	return nil
}
