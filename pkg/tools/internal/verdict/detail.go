package verdict

import (
	"cmp"
	"context"
	"crypto/tls"
	"errors"
	"io"
	"net"
	"strings"
	"syscall"

	"github.com/leasehold/leasehold/pkg/tools"
)

// OwnError is an error whose text quotes no request, response or user code. Its text therefore stays in an outcome's
// detail even if the tool has a data policy.
type OwnError string

func (e OwnError) Error() string { return string(e) }

// BeforeRequest marks an error from work that never saw the request, such as a login. Its text cannot quote protected
// data, so it stays in an outcome's detail even if the tool has a data policy.
func BeforeRequest(err error) error { return earlyError{err} }

type earlyError struct{ error }

func (e earlyError) Unwrap() error { return e.error }

// Plain returns an outcome whose detail has only the adapter's own words.
func Plain(kind tools.Kind, reason string) tools.Outcome {
	return tools.Outcome{Kind: kind, Detail: reason, OwnDetail: reason}
}

// Failure returns an outcome whose detail is the adapter's own reason, and then a quotation of cause.
func Failure(kind tools.Kind, reason string, cause error) tools.Outcome {
	o := tools.Outcome{Kind: kind}
	Append(&o, reason, cause)
	return o
}

// Append adds the adapter's own words to o's detail, and then quotes cause unless it is nil.
func Append(o *tools.Outcome, words string, cause error) {
	o.Detail += words
	o.OwnDetail += words
	if cause != nil {
		o.Detail += ": " + cause.Error()
		o.OwnDetail += ": " + ownWords(cause)
	}
}

// ownWords describes err without quoting a request or a response. It goes by the error's type, and uses the text only of types
// that are known to be safe. Even a transport error can quote the response, for example a malformed status line.
func ownWords(err error) string {
	if early, ok := errors.AsType[earlyError](err); ok {
		return early.Error()
	}
	var parts []string
	if own, ok := errors.AsType[OwnError](err); ok {
		parts = append(parts, string(own))
	}
	if cause := systemCause(err); cause != "" {
		parts = append(parts, cause)
	}
	return cmp.Or(strings.Join(parts, ": "), "***")
}

// systemCause names a failure of the network or the operating system, or returns "".
func systemCause(err error) string {
	if errno, ok := errors.AsType[syscall.Errno](err); ok {
		return errno.Error()
	}
	if _, ok := errors.AsType[*net.DNSError](err); ok {
		return "the host name cannot be resolved"
	}
	if _, ok := errors.AsType[*tls.CertificateVerificationError](err); ok {
		return "the server's certificate cannot be verified"
	}
	if _, ok := errors.AsType[tls.RecordHeaderError](err); ok {
		return "the server does not speak TLS"
	}
	network, ok := errors.AsType[net.Error](err)
	switch {
	case ok && network.Timeout(), errors.Is(err, context.DeadlineExceeded):
		return "timeout"
	case errors.Is(err, context.Canceled):
		return "cancelled"
	case errors.Is(err, io.EOF), errors.Is(err, io.ErrUnexpectedEOF):
		return "the response ended early"
	}
	return ""
}
