package httptool

import (
	"errors"
	"fmt"
	"net/http"
	"strings"

	"github.com/leasehold/leasehold/pkg/tools/internal/httpclient"
	"github.com/leasehold/leasehold/pkg/tools/internal/secret"
)

// checkSecrets reads each secret, so that errors appear at start-up instead of at the first
// operation.
func checkSecrets(section string, list []param) error {
	var errs []error
	for i, p := range list {
		if p.secret == nil {
			continue
		}
		value, err := p.secret()
		if err == nil && !httpclient.Sendable(value) {
			err = httpclient.ErrUnsendable
		}
		if err != nil {
			errs = append(errs, fmt.Errorf("%s[%d] (%s): %w", section, i, p.name, err))
		}
	}
	return errors.Join(errs...)
}

// keptHeaders returns the named headers with secrets redacted. Services often echo requests,
// especially in error pages.
func keptHeaders(h http.Header, names []string, known *secret.Redactor) map[string]string {
	kept := make(map[string]string)
	for _, name := range names {
		if values := h.Values(name); len(values) > 0 {
			kept[name] = known.Text(strings.Join(values, ", "))
		}
	}
	return kept
}
