package protocol

import (
	"fmt"
	"regexp"
)

var oversizedResult = regexp.MustCompile(`^\{"limit": ?(\d+), ?"oversized": ?true\}$`)

// CheckResultSize returns an error if result is the placeholder for a response that was too large
// to store. The error wraps ErrInvalid.
func CheckResultSize(result []byte) error {
	if m := oversizedResult.FindSubmatch(result); m != nil {
		return fmt.Errorf("%w: the call succeeded, but its response exceeded max_answer (%s bytes) and was not stored", ErrInvalid, m[1])
	}
	return nil
}
