package access

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/coreos/go-oidc/v3/oidc"
	"golang.org/x/oauth2"
)

var (
	errNoRole   = errors.New("no role")
	errNoTenant = errors.New("no tenant")
)

// claims are those of an id token or a userinfo response.
type claims map[string]json.RawMessage

// texts returns a claim that is a string or a list of strings.
func (c claims) texts(name string) []string {
	var list []string
	_ = json.Unmarshal(c[name], &list) // it keeps the strings of a mixed list
	if text := c.text(name); text != "" {
		return []string{text}
	}
	return list
}

func (c claims) text(name string) (text string) {
	_ = json.Unmarshal(c[name], &text) // any other type counts as absent
	return text
}

// unverified reports whether email_verified is false. Some providers send it as a string.
func (c claims) unverified() bool {
	return string(c["email_verified"]) == "false" || c.text("email_verified") == "false"
}

// identify maps a verified id token to a user. Claims that it lacks come from the userinfo endpoint.
func (p *provider) identify(ctx context.Context, found *oidc.Provider, id *oidc.IDToken, token *oauth2.Token) (Person, error) {
	var signed, info claims
	if err := id.Claims(&signed); err != nil {
		return Person{}, fmt.Errorf("read claims: %w", err)
	}
	name, groups := signed.text(p.cfg.NameClaim), signed.texts(p.cfg.RoleClaim)
	tenants := signed.texts(p.cfg.TenantClaim)
	if (name == "" || len(groups) == 0 || p.isLimited(groups) && len(tenants) == 0) && found.UserInfoEndpoint() != "" {
		response, err := found.UserInfo(ctx, oauth2.StaticTokenSource(token))
		if err == nil {
			err = response.Claims(&info)
		}
		if err != nil {
			return Person{}, fmt.Errorf("read userinfo: %w", err)
		}
		if response.Subject != id.Subject { // OpenID Connect Core 1.0, section 5.3.2
			return Person{}, errors.New("the userinfo response has another subject than the id token")
		}
	}
	if name == "" {
		name = info.text(p.cfg.NameClaim)
	}
	if len(groups) == 0 {
		groups = info.texts(p.cfg.RoleClaim)
	}
	name = strings.TrimSpace(name)
	if name == "" {
		return Person{}, fmt.Errorf("the provider did not send the name claim %q", p.cfg.NameClaim)
	}
	if p.cfg.NameClaim == "email" && (signed.unverified() || info.unverified()) {
		return Person{}, errors.New("the provider has not verified the e-mail address")
	}
	var best Role
	for _, group := range groups {
		if group != "" { // a group that is not a string decodes as ""
			best = max(best, p.cfg.Roles[group])
		}
	}
	if best < Viewer {
		return Person{}, fmt.Errorf("%w: user %s, claim %q has %.100q", errNoRole, name, p.cfg.RoleClaim, groups)
	}
	if !p.isLimited(groups) {
		return Person{Name: name, Role: best}, nil
	}
	if len(tenants) == 0 {
		tenants = info.texts(p.cfg.TenantClaim)
	}
	valid := slices.DeleteFunc(slices.Clone(tenants), isInvalidTenant)
	if len(valid) == 0 {
		return Person{}, fmt.Errorf("%w: user %s, claim %q has %.100q", errNoTenant, name, p.cfg.TenantClaim, tenants)
	}
	return Person{name, best, Scope{Tenants: Names(strings.Join(valid, ","))}}, nil
}

// isLimited reports whether the tenant claim applies to a user with these values of the role claim.
func (p *provider) isLimited(groups []string) bool {
	return p.cfg.TenantClaim != "" && !slices.ContainsFunc(groups, func(g string) bool { return g != "" && slices.Contains(p.cfg.AllTenants, g) })
}
