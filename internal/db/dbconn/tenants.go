package dbconn

import "context"

type tenantsKey struct{}

// WithTenants returns a context under which the inbox queries list only these tenants' items. Those lists have a size limit, so
// filtering afterwards would let other tenants' items crowd them out. Nil means all tenants. Other queries ignore the setting.
func WithTenants(ctx context.Context, tenants []string) context.Context {
	return context.WithValue(ctx, tenantsKey{}, tenants)
}

// Tenants returns the argument of [WithTenants], or nil.
func Tenants(ctx context.Context) []string {
	tenants, _ := ctx.Value(tenantsKey{}).([]string)
	return tenants
}
