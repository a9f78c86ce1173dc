package protocol

import (
	"fmt"
	"regexp"
)

// OversizedResult returns the placeholder for a response that exceeded limit bytes.
func OversizedResult(limit int) []byte {
	return fmt.Appendf(nil, `{"limit":%d,"oversized":true}`, limit)
}

// oversizedResult matches the placeholder, also with the spaces that jsonb adds. Data policies do not encrypt a placeholder.
// The pattern allows at most ten digits in the limit, so that real data cannot pass as a placeholder and stay unencrypted.
var oversizedResult = regexp.MustCompile(`^\{"limit": ?(\d{1,10}), ?"oversized": ?true\}$`)

// CheckResultSize returns an error if result is the placeholder for a response that was too large
// to store. The error wraps ErrInvalid.
func CheckResultSize(result []byte) error {
	if m := oversizedResult.FindSubmatch(result); m != nil {
		return fmt.Errorf("%w: the call succeeded, but its response exceeded max_answer (%s bytes) and was not stored", ErrInvalid, m[1])
	}
	return nil
}
