package httptool

import (
	"encoding/json"
	"slices"
	"strings"

	"github.com/leasehold/leasehold/internal/tool/secret"
	"github.com/leasehold/leasehold/pkg/protocol"
	"github.com/leasehold/leasehold/pkg/tools"
	"github.com/leasehold/leasehold/pkg/tools/sendonce"
)

// hidden stands for a secret or a masked value.
const hidden, hiddenToken = "***", `"***"`

// preview builds the call for req without sending it. It reads no secrets, and shows secrets and masked fields as
// "***". unsent has the JSON Pointers of the request fields that the call leaves out. It is set even if buildCall
// fails, but not after an earlier error.
func (cfg *Config) preview(req tools.Request) (call sendonce.Request, unsent []string, err error) {
	s, err := compile(cfg)
	if err != nil {
		return call, nil, err
	}
	v, err := s.values(req)
	if err != nil {
		return call, nil, err
	}
	v.preview = true
	call, err = s.buildCall(v, &secret.Redactor{})
	if err == nil && cfg.Auth != (Auth{}) {
		call.Header.Set("Authorization", hidden)
	}
	return call, s.unsent(req.Body), err
}

func (v values) read(c *credential) (string, error) {
	if v.preview {
		return hidden, nil
	}
	return c.read(v.texts[exprTenant])
}

func isMasked(value json.RawMessage) bool {
	_, err := protocol.Lookup(value, "/$masked")
	return err == nil
}

// lookupMasked is protocol.Lookup for a masked request. A field inside a masked value counts as present.
func lookupMasked(request json.RawMessage, pointer string) (json.RawMessage, error) {
	inside := false
	shown, err := protocol.ReplaceEach(request, func(at string, value json.RawMessage) (json.RawMessage, error) {
		if !isMasked(value) {
			return nil, nil
		}
		inside = inside || isBelow(pointer, at)
		return json.RawMessage(hiddenToken), nil
	})
	if inside || err != nil {
		return json.RawMessage(hiddenToken), err
	}
	return protocol.Lookup(shown, pointer)
}

func isBelow(pointer, parent string) bool { return strings.HasPrefix(pointer, parent+"/") }

// unsent lists the outermost fields of a request that no template of the call refers to.
func (s *spec) unsent(request json.RawMessage) (list []string) {
	if s.call.body == nil && s.call.formFields == nil && !s.call.bodyless() {
		return nil // the request is the body
	}
	templates := s.call.templates()
	for _, m := range s.marks {
		templates = append(templates, m.value)
	}
	var used []string
	for _, t := range templates {
		for _, p := range t.parts {
			if name, pointer, _ := cutPointer(p.expr); name == exprRequest {
				used = append(used, pointer)
			}
		}
	}
	// Returning a value keeps the walk out of it.
	_, _ = protocol.ReplaceEach(request, func(at string, value json.RawMessage) (json.RawMessage, error) {
		partly := at == "" || slices.ContainsFunc(used, func(p string) bool { return isBelow(p, at) })
		switch {
		case slices.Contains(used, at), value[0] == 'n', partly && isMasked(value):
		case partly && (value[0] == '{' || value[0] == '['):
			return nil, nil
		default:
			list = append(list, at)
		}
		return value, nil
	})
	return list
}
