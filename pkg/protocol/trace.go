package protocol

import (
	"encoding/binary"
	"encoding/hex"
	"fmt"
	"regexp"
	"time"
)

// TraceID returns the run's trace ID, which is the run ID in W3C format.
func (id RunID) TraceID() string { return hex.EncodeToString(id[:]) }

// MintedAt returns the database time at which id was generated, to the
// millisecond. Use it for display only.
func (id RunID) MintedAt() time.Time {
	var ms [8]byte
	copy(ms[2:], id[:6])
	return time.UnixMilli(int64(binary.BigEndian.Uint64(ms[:])))
}

// traceParent is the same pattern that the database enforces.
var traceParent = regexp.MustCompile(`^00-[0-9a-f]{32}-[0-9a-f]{16}-[0-9a-f]{2}$`)

// ValidateTraceParent returns an error unless s is a W3C traceparent.
func ValidateTraceParent(s string) error {
	if !traceParent.MatchString(s) {
		return fmt.Errorf("%w: traceparent %q is not one of W3C Trace Context, version 00", ErrInvalid, shorten(s))
	}
	return nil
}
