package secret

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
)

const tenantPlaceholder = "${tenant}"

// TenantFiles is a folder with a secret for each tenant.
type TenantFiles struct {
	folder string
	below  string // the rest of the path, if each tenant has a folder
}

// ParseTenantFiles parses a path with ${tenant}. It returns nil for the path of a single file.
func ParseTenantFiles(path string) (*TenantFiles, error) {
	folder, below, found := strings.Cut(filepath.ToSlash(path), tenantPlaceholder)
	if !found {
		return nil, nil
	}
	// With "key-${tenant}" in one tool and "key-live-${tenant}" in another, tenant "live-acme" would get a key of "acme".
	whole := strings.HasSuffix(folder, "/") && (below == "" || below[0] == '/')
	if !whole || strings.Contains(below, tenantPlaceholder) {
		return nil, fmt.Errorf("%[1]s must be the whole name of one file or folder, as in /run/secrets/crm/%[1]s", tenantPlaceholder)
	}
	return &TenantFiles{folder, below}, nil
}

// Check returns an error if the folder cannot be listed.
func (f *TenantFiles) Check() error {
	_, err := f.tenants()
	return err
}

// Read returns a tenant's secret.
func (f *TenantFiles) Read(tenant string) (string, error) {
	names, err := f.tenants()
	if err != nil {
		return "", err
	}
	// Opening the path would not suffice. ".." is a valid tenant, and some file systems open "acme" for "ACME".
	if !slices.Contains(names, tenant) {
		return "", fmt.Errorf("tenant %q has no secret in %s", tenant, f.folder)
	}
	return fromFile(f.folder + tenant + f.below)
}

// tenants leaves out hidden names, such as the "..data" of a Kubernetes volume or an editor's ".acme.swp".
func (f *TenantFiles) tenants() ([]string, error) {
	folder, err := os.Open(f.folder)
	if err != nil {
		return nil, fmt.Errorf("list secrets: %w", err)
	}
	defer folder.Close()
	names, err := folder.Readdirnames(0)
	if err != nil {
		return nil, fmt.Errorf("list secrets: %w", err)
	}
	return slices.DeleteFunc(names, func(name string) bool { return name[0] == '.' }), nil
}
