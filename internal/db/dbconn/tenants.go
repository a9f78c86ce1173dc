package dbconn

import "context"

type tenantsKey struct{}

// WithTenants narrows the lists of the inbox, so that other tenants cannot fill them. Nil means all tenants.
// Other queries ignore it.
func WithTenants(ctx context.Context, tenants []string) context.Context {
	return context.WithValue(ctx, tenantsKey{}, tenants)
}

// Tenants returns the argument of [WithTenants], or nil.
func Tenants(ctx context.Context) []string {
	tenants, _ := ctx.Value(tenantsKey{}).([]string)
	return tenants
}
