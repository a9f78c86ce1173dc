package httptool

import (
	"slices"
	"strings"
)

// usesTenant reports whether any request of the tool depends on its operation's tenant.
func (s *spec) usesTenant() bool {
	endpoints := []*endpoint{&s.call, s.query, s.cancel}
	if s.poll != nil {
		endpoints = append(endpoints, &s.poll.endpoint)
	}
	if s.list != nil {
		endpoints = append(endpoints, &s.list.endpoint)
	}
	return slices.ContainsFunc(endpoints, func(e *endpoint) bool { return e != nil && e.usesTenant() }) ||
		slices.ContainsFunc(s.marks, func(m placed) bool { return m.value.uses(exprTenant) })
}

func (e endpoint) usesTenant() bool {
	return e.uses(exprTenant) || e.secretPath.isPerTenant() ||
		slices.ContainsFunc(slices.Concat(e.headers, e.params, e.formFields), func(p param) bool { return p.secret.isPerTenant() })
}

// sharesTenantSegment reports whether a segment of a URL's path has ${tenant} and another placeholder. With
// "${tenant}-${request/box}", tenant "acme" could ask for the box "eu-1", and reach box "1" of tenant "acme-eu".
func (t template) sharesTenantSegment() bool {
	var segment []string
	for _, p := range t.parts {
		if strings.Contains(p.literal, "/") {
			segment = nil
		}
		if p.escape == asPath {
			segment = append(segment, p.expr)
		}
		if len(segment) > 1 && slices.Contains(segment, exprTenant) {
			return true
		}
	}
	return false
}

// forRequest returns the adapter to use for one request. If secrets differ by tenant, that is a copy with its own redactor. A
// shared redactor could evict one tenant's secrets when there are many tenants. It would also redact matching text in other
// tenants' responses.
func (a *adapter) forRequest() *adapter {
	if !a.perTenant {
		return a
	}
	own := *a
	own.known = a.known.Child()
	return &own
}
