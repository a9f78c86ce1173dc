package httptool

import (
	"errors"
	"fmt"
	"net/http"
	"strings"

	"github.com/leasehold/leasehold/internal/tool/secret"
	"github.com/leasehold/leasehold/pkg/tools/internal/httpclient"
	"github.com/leasehold/leasehold/pkg/tools/internal/verdict"
)

// credential is a secret of the tool, or one for each tenant. Exactly one field is set.
type credential struct {
	shared    secret.Source
	perTenant *secret.TenantFiles
}

// newCredential validates the settings name_env and name_file.
func newCredential(name, env, file string) (*credential, error) {
	shared, err := secret.Named(name, env, file)
	if err != nil {
		return nil, err
	}
	files, err := secret.ParseTenantFiles(file)
	if err != nil {
		return nil, fmt.Errorf("%s_file: %w", name, err)
	}
	if files != nil {
		return &credential{perTenant: files}, nil
	}
	return &credential{shared: shared}, nil
}

func (c *credential) isPerTenant() bool { return c != nil && c.perTenant != nil }

func (c *credential) read(tenant string) (string, error) {
	if !c.isPerTenant() {
		return c.shared()
	}
	value, err := c.perTenant.Read(tenant)
	// Tenants' secret files are not checked at start-up, so check the value here. With this error the call waits until
	// the file is fixed, instead of being rejected.
	if err == nil && !httpclient.Sendable(value) {
		err = fmt.Errorf("the secret of tenant %q %w", tenant, httpclient.ErrUnsendable)
	}
	if err != nil {
		return "", verdict.BeforeRequest(err)
	}
	return value, nil
}

// readAtStart returns a shared secret. It reads no tenant's file, because one bad file must not stop all tenants.
func (c *credential) readAtStart() (string, error) {
	if c.isPerTenant() {
		return "", c.perTenant.Check()
	}
	return c.shared()
}

// checkSecrets reads each secret, so that errors appear at start-up instead of at the first
// operation.
func checkSecrets(section string, list []param) error {
	var errs []error
	for i, p := range list {
		if p.secret == nil {
			continue
		}
		value, err := p.secret.readAtStart()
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
