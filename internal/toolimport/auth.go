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

const changeMe = "CHANGE_ME"

// authenticate applies the first security requirement that a tool can meet.
func (e *entry) authenticate(base *url.URL) error {
	var refusal error
	optional := false
	for _, requirement := range *cmp.Or(e.op.Security, &e.spec.Security) {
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

func (e *entry) require(requirement openapi3.SecurityRequirement, base *url.URL) error {
	for i, name := range slices.Sorted(maps.Keys(requirement)) {
		ref := cmp.Or(e.spec.Components, &openapi3.Components{}).SecuritySchemes[name]
		if ref == nil || ref.Value == nil {
			return fmt.Errorf("security scheme %q is not defined", name)
		}
		// A document that could name the variable could have any secret sent to its server.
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
		set(auth, "basic", mapping("username", changeMe, "password_env", variable+"_PASSWORD"))
		e.note("Check url, fill in username, and set %s_PASSWORD.", variable)
	case kind == "oauth2" && s.Flows != nil && s.Flows.ClientCredentials != nil:
		raw := s.Flows.ClientCredentials.TokenURL
		token, err := base.Parse(raw)
		if err != nil || raw == "" {
			return fmt.Errorf("tokenUrl %q is not a URL", raw)
		}
		n := mapping("token_url", token.String(), "client_id", changeMe, "client_secret_env", variable+"_SECRET")
		if len(scopes) > 0 {
			set(n, "scopes", texts(scopes))
		}
		set(auth, "oauth2", n)
		e.note("Check url, token_url and scopes, fill in client_id, and set %s_SECRET.", variable)
	case kind == "http bearer", kind == "oauth2", kind == "openIdConnect":
		set(auth, "bearer", mapping("token_env", variable+"_TOKEN"))
		e.note("Check url, and set %s_TOKEN. If the token expires, keep a current one in a token_file.", variable)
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
	e.note("Check url, and set %s.", variable)
	return nil
}
