package dbconn

import (
	"cmp"
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"io"
	"net"
	"regexp"
	"slices"
	"strings"
	"syscall"

	"github.com/jackc/pgx/v5/pgconn"
)

const (
	invalidDSN   = "invalid connection string"
	notConnected = "cannot connect"
)

// Reason is an error of a connection hook whose text is a constant, and may be printed.
type Reason string

func (r Reason) Error() string { return string(r) }

// withheld has a safe text, and matches whatever its cause matches.
type withheld struct {
	text  string
	cause error
}

func (e *withheld) Error() string { return e.text }

// Unwrap returns the cause. If that is a PgError, a copy with the safe text comes first. Callers print the PgError that
// errors.As finds, and the original message could quote a password.
func (e *withheld) Unwrap() []error {
	pg, ok := errors.AsType[*pgconn.PgError](e.cause)
	if !ok {
		return []error{e.cause}
	}
	return []error{&pgconn.PgError{Severity: pg.Severity, SeverityUnlocalized: pg.SeverityUnlocalized, Code: pg.Code, Message: e.text}, e.cause}
}

func withhold(what string, err error) error {
	if err == nil {
		return nil
	}
	return &withheld{what + ": " + Describe(err), err}
}

// Redact withholds the text of err if it is the driver's failure to connect. Other errors are unchanged.
func Redact(err error) error {
	_, failed := errors.AsType[*pgconn.ConnectError](err)
	if _, done := errors.AsType[*withheld](err); done || !failed {
		return err
	}
	return withhold(notConnected, err)
}

// Describe names the causes of a PostgreSQL or Redis client's error in fixed words.
func Describe(err error) string {
	found := causes(err)
	// Some errors have no type, so match their text. Only the fixed phrase is returned, never the error's own text.
	for _, p := range phrases {
		if strings.Contains(err.Error(), p.match) {
			found = append(found, cmp.Or(p.say, p.match))
		}
	}
	// With sslmode=prefer, a refusal of TLS precedes the attempt that matters.
	if len(found) == 0 && strings.Contains(err.Error(), "server refused TLS") {
		return "the server does not offer TLS"
	}
	slices.Sort(found)
	return cmp.Or(strings.Join(slices.Compact(found), "; "), "the cause is withheld, because it may quote a password")
}

// causes has an entry for each failed attempt that it recognizes.
func causes(err error) (found []string) {
	if cause := causeOf(err); cause != "" {
		return []string{cause}
	}
	if joined, ok := err.(interface{ Unwrap() []error }); ok {
		for _, part := range joined.Unwrap() {
			found = append(found, causes(part)...)
		}
	} else if inner := errors.Unwrap(err); inner != nil {
		return causes(inner)
	}
	return found
}

var sqlState = regexp.MustCompile(`^[0-9A-Z]{5}$`)

// causeOf describes one link of an error's chain, or returns "".
func causeOf(err error) string {
	switch e := err.(type) { //nolint:errorlint // causes walks the chain
	case Reason:
		return string(e)
	case syscall.Errno:
		return e.Error()
	case *pgconn.PgError:
		return cmp.Or(refusals[e.Code], "the server refused the connection") + " (SQLSTATE " + sqlState.FindString(e.Code) + ")"
	case *net.DNSError:
		return "the host name cannot be resolved"
	case *net.AddrError:
		return "the address is not valid"
	case x509.UnknownAuthorityError:
		return "the server's certificate is signed by an unknown authority"
	case x509.HostnameError:
		return "the server's certificate is for another host name"
	case x509.CertificateInvalidError:
		return "the server's certificate has expired or is not valid"
	case tls.RecordHeaderError:
		return "the server does not speak TLS"
	case interface{ Timeout() bool }:
		if e.Timeout() {
			return "timeout"
		}
	}
	switch err { //nolint:errorlint // causes walks the chain
	case context.Canceled:
		return "cancelled"
	case io.EOF, io.ErrUnexpectedEOF:
		return "the server closed the connection"
	}
	return ""
}

// refusals describes the SQLSTATEs of a failed login.
var refusals = map[string]string{
	"08P01": "the server or pooler rejected the login or a parameter",
	"22023": "a parameter has an invalid value",
	"28000": "the role does not exist, may not log in, or has no entry in pg_hba.conf",
	"28P01": "password authentication failed",
	"3D000": "the database does not exist",
	"42501": "permission denied for the database or a parameter",
	"42704": "a parameter is unknown",
	"53300": "too many connections",
	"57P03": "the server is starting, stopping or recovering",
}

const escapeAdvice = "quote a value that has spaces, and percent-encode the password in a URL"

var phrases = []struct{ match, say string }{
	{"failed to parse as URL", "not a valid URL: " + escapeAdvice},
	{"failed to parse as keyword/value", "neither a postgres:// URL nor keyword=value pairs: " + escapeAdvice},
	{"invalid port", ""},
	{"invalid connect_timeout", ""},
	{"sslmode is invalid", ""},
	{"unknown target_session_attrs", ""},
	{"invalid default_query_exec_mode", ""},
	{"cannot parse pool_", "a pool_ parameter is not valid"},
	{"failed to read service", ""},
	{"unable to read CA file", "sslrootcert cannot be read"},
	{"unable to add CA", "sslrootcert has no certificate"},
	{"failed to configure TLS", "check sslmode and the files that it needs"},
	{"remote error: tls", "the server rejected the TLS handshake"},
	{"channel binding", "channel binding failed"},
	{"require_auth check failed", ""},
	{"ValidateConnect failed", "a server is not of the required kind, such as a primary"},
	{"WRONGPASS", "Redis rejected the user name or password"},
	{"NOAUTH", "Redis requires a password"},
	{"NOPERM", "the Redis user lacks a permission"},
	{"READONLY", "Redis is a read-only replica"},
	{"LOADING", "Redis is loading its data"},
	{"OOM command", "Redis is out of memory"},
}
