package httpclient

import (
	"context"
	"encoding/base64"
	"errors"
	"strings"
	"time"

	"github.com/leasehold/leasehold/internal/tool/secret"
)

// identity provides the Authorization header for each request. It is safe for concurrent use.
type identity interface {
	// header returns the header's value. It may call a token endpoint within ctx, but sends nothing
	// to the tool.
	header(ctx context.Context) (string, error)
	// refused is called when the tool responds to value with 401 or 403.
	refused(value string, status int)
	// maxWait returns how long header may take.
	maxWait() time.Duration
	// verify reads the secret, so that errors appear at start-up.
	verify() error
	close()
}

// fixed is an identity whose secret is reread for each request.
type fixed func() (string, error)

func (f fixed) header(context.Context) (string, error) { return f() }
func (fixed) refused(string, int)                      {}
func (fixed) maxWait() time.Duration                   { return 0 }
func (fixed) close()                                   {}

func (f fixed) verify() error {
	_, err := f()
	return err
}

// ErrUnsendable reports a value that [Sendable] refuses.
var ErrUnsendable = errors.New("cannot be sent in a header: it holds a line break or another control character")

// Sendable reports whether s can be a header's value. A line break in it would
// start another header.
func Sendable(s string) bool {
	return !strings.ContainsFunc(s, func(r rune) bool { return r < 0x20 && r != '\t' || r == 0x7f })
}

// basicValue returns a Basic Authorization value. Its encoded form is also redacted.
func basicValue(username string, password secret.Source, known *secret.Redactor) (string, error) {
	p, err := password()
	if err != nil {
		return "", err
	}
	encoded := base64.StdEncoding.EncodeToString([]byte(username + ":" + p))
	known.Learn(p)
	known.Learn(encoded)
	return "Basic " + encoded, nil
}
