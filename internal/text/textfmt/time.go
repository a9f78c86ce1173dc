package textfmt

import "time"

// Timestamp returns t in UTC to the second, or "" if it is zero.
func Timestamp(t time.Time) string {
	if t.IsZero() {
		return ""
	}
	return t.UTC().Format(time.RFC3339)
}
