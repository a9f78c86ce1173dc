package toolimport

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"net/url"
	"slices"
	"strconv"
	"strings"

	"github.com/getkin/kin-openapi/openapi3"
)

// authenticate applies the first security requirement that a tool can meet.
func (e *entry) authenticate(base *url.URL) error {
	var refusal error
	optional := false
	for _, requirement := range e.requirements() {
		if len(requirement) == 0 {
			optional = true
			continue
		}
		attempt := *e
		attempt.config = mapping()
		attempt.config.Content = slices.Clone(e.config.Content)
		err := attempt.require(requirement, base)
		if err == nil {
			*e = attempt
			return nil
		}
		refusal = cmp.Or(refusal, err)
	}
	if refusal != nil && !optional {
		return refusal
	}
	e.note("The document requires no credentials.")
	return nil
}

// requirements returns the operation's alternative ways to authenticate, with bearer before basic. A document does not say
// whether its basic authentication has a password.
func (e *entry) requirements() openapi3.SecurityRequirements {
	list := slices.Clone(*cmp.Or(e.op.Security, &e.spec.Security))
	first := func(scheme string) int {
		return slices.IndexFunc(list, func(requirement openapi3.SecurityRequirement) bool {
			for name := range requirement {
				if ref := e.spec.Components.SecuritySchemes[name]; ref != nil && ref.Value != nil && strings.EqualFold(ref.Value.Scheme, scheme) {
					return true
				}
			}
			return false
		})
	}
	basic := first("basic")
	if bearer := first("bearer"); 0 <= basic && basic < bearer {
		return slices.Insert(list, basic, list[bearer])
	}
	return list
}

func (e *entry) require(requirement openapi3.SecurityRequirement, base *url.URL) error {
	for i, name := range slices.Sorted(maps.Keys(requirement)) {
		ref := e.spec.Components.SecuritySchemes[name]
		if ref == nil || ref.Value == nil {
			return fmt.Errorf("security scheme %q is not defined", name)
		}
		// Derive the environment variable's name from the user's --prefix. If the OpenAPI document could choose the
		// name, a malicious document could have any secret in the environment sent to its server.
		variable := "TOOL_" + strings.ToUpper(strings.NewReplacer(".", "_", "-", "_").Replace(e.Prefix))
		if i > 0 {
			variable += "_" + strconv.Itoa(i+1)
		}
		if err := e.scheme(ref.Value, requirement[name], variable, base); err != nil {
			return fmt.Errorf("security scheme %q: %w", name, err)
		}
	}
	return nil
}

func (e *entry) scheme(s *openapi3.SecurityScheme, scopes []string, variable string, base *url.URL) error {
	kind := s.Type
	if kind == "http" {
		kind += " " + strings.ToLower(s.Scheme)
	}
	auth := mapping()
	switch {
	case kind == "apiKey":
		return e.apiKey(s, variable+"_KEY")
	case kind == "http basic":
		set(auth, "basic", mapping("username_env", variable+"_USERNAME", "password_env", variable+"_PASSWORD"))
		e.note("The document asks for basic authentication: set %[1]s_USERNAME and %[1]s_PASSWORD.", variable)
		e.note("If the name is an API key without a password, remove password_env. If it is no secret, use username instead.")
	case kind == "oauth2" && s.Flows != nil && s.Flows.ClientCredentials != nil:
		raw := s.Flows.ClientCredentials.TokenURL
		token, err := base.Parse(raw)
		if err != nil || raw == "" {
			return fmt.Errorf("tokenUrl %q is not a URL", raw)
		}
		n := mapping("token_url", token.String(), "client_id", Placeholder, "client_secret_env", variable+"_SECRET")
		if len(scopes) > 0 {
			set(n, "scopes", texts(scopes))
		}
		set(auth, "oauth2", n)
		e.note("The document asks for an OAuth 2 token from %s: fill in client_id, and set %s_SECRET.", token.Host, variable)
	case kind == "http bearer", kind == "oauth2", kind == "openIdConnect":
		set(auth, "bearer", mapping("token_env", variable+"_TOKEN"))
		e.note("The document asks for a bearer token: set %s_TOKEN.", variable)
	default:
		return cmp.Or(unresolved(s.Extensions), fmt.Errorf("type %q is not supported", kind))
	}
	if member(e.config, "auth") != nil {
		return errors.New("another required scheme uses the Authorization header too")
	}
	set(e.config, "auth", auth)
	return nil
}

func (e *entry) apiKey(s *openapi3.SecurityScheme, variable string) error {
	if err := checkName(s.Name); err != nil {
		return err
	}
	switch s.In {
	case openapi3.ParameterInHeader:
		add(e.config, "headers", mapping("name", s.Name, "value_env", variable))
	case openapi3.ParameterInQuery:
		add(e.config, "params", mapping("name", s.Name, "value_env", variable))
	case openapi3.ParameterInCookie:
		add(e.config, "headers", mapping("name", "Cookie", "prefix", s.Name+"=", "value_env", variable))
	default:
		return fmt.Errorf("in is %q, not header, query or cookie", s.In)
	}
	e.reserved = append(e.reserved, location{s.In, s.Name})
	e.note("The document asks for a key in the %s parameter %q: set %s. %s", s.In, s.Name, variable, shorten(s.Description, fieldTextLimit))
	return nil
}
