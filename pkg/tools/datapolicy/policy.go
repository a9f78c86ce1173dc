package datapolicy

import (
	"errors"
	"fmt"
	"maps"
	"slices"

	"github.com/leasehold/leasehold/internal/tool/intentkey"
	"github.com/leasehold/leasehold/pkg/protocol"
	"github.com/leasehold/leasehold/pkg/tools"
)

// Action is the treatment of one field.
type Action string

// The actions.
const (
	// ActionStore stores and displays the field.
	ActionStore Action = "store"
	// ActionMask permanently replaces the field. It is not allowed for requests.
	ActionMask Action = "mask"
	// ActionEncrypt stores the field encrypted.
	ActionEncrypt Action = "encrypt"
	// ActionOmit stores the field in plain text but never displays it.
	ActionOmit Action = "omit-from-logs"
)

// Policy is a tool's `data` section: actions by JSON Pointer. "" is the whole
// document.
type Policy struct {
	Request map[string]Action `yaml:"request,omitempty"`
	Result  map[string]Action `yaml:"result,omitempty"`
	// Evidence applies to the raw response. By default the whole response gets the
	// strictest action of the other sections.
	Evidence map[string]Action `yaml:"evidence,omitempty"`
}

// Validate reports every invalid rule by its field.
func (p *Policy) Validate() error {
	var errs []error
	for _, part := range []struct {
		name  string
		rules map[string]Action
	}{{"request", p.Request}, {"result", p.Result}, {"evidence", p.Evidence}} {
		fields := slices.Sorted(maps.Keys(part.rules))
		for i, field := range fields {
			refuse := func(format string, args ...any) {
				errs = append(errs, fmt.Errorf("data.%s.%s: %w", part.name, quoteEmpty(field), fmt.Errorf(format, args...)))
			}
			if err := protocol.ValidatePointer(field); err != nil {
				refuse("%w", err)
				continue
			}
			switch action := part.rules[field]; {
			case action == ActionMask && part.name == "request":
				refuse("mask is not for requests, since the tool must get the value: use encrypt (stored encrypted) or omit-from-logs (stored but not displayed)")
			case action != ActionStore && action != ActionMask && action != ActionEncrypt && action != ActionOmit:
				refuse("%q is not one of store, mask, encrypt, omit-from-logs", string(action))
			}
			for _, other := range fields[:i] {
				if protocol.PointersOverlap(field, other) {
					refuse("is a part of %s, which has a rule of its own", quoteEmpty(other))
				}
			}
		}
	}
	return errors.Join(errs...)
}

// ValidateFor checks that p does not hide the tool's resource key or intent key. If the tool has once_within, p may
// encrypt the intent key or a field inside it.
func (p *Policy) ValidateFor(c tools.Capabilities) error {
	var errs []error
	type keyField struct{ name, pointer string }
	keys := []keyField{{"resource_key", c.ResourceKey}}
	for _, pointer := range intentkey.Fields(c.IntentKey) {
		keys = append(keys, keyField{"intent_key", pointer})
	}
	for _, key := range keys {
		if key.pointer == "" {
			continue
		}
		for _, field := range slices.Sorted(maps.Keys(p.Request)) {
			digested := key.name == "intent_key" && c.OnceWithinMS > 0 && p.Request[field] == ActionEncrypt && len(field) >= len(key.pointer)
			if !digested && p.Request[field] != ActionStore && protocol.PointersOverlap(field, key.pointer) {
				errs = append(errs, fmt.Errorf("data.request.%s: %s overlaps capabilities.%s (%s), which is stored and shown: it cannot be hidden",
					quoteEmpty(field), p.Request[field], key.name, key.pointer))
			}
		}
	}
	return errors.Join(errs...)
}

// Hidden returns the fields that are stored but not displayed, or nil.
func (p *Policy) Hidden() *tools.Hidden {
	h := tools.Hidden{
		Request: with(p.Request, ActionOmit), Result: with(p.Result, ActionOmit), Evidence: with(p.Evidence, ActionOmit),
	}
	if len(h.Request)+len(h.Result)+len(h.Evidence) == 0 {
		return nil
	}
	return &h
}

// Encrypts returns the name of an encrypted field, or "". seals reports whether
// workers need encryption keys.
func (p *Policy) Encrypts() (field string, seals bool) {
	if f := with(p.Request, ActionEncrypt); len(f) > 0 {
		return "data.request." + quoteEmpty(f[0]), true
	}
	if f := with(p.Result, ActionEncrypt); len(f) > 0 {
		return "data.result." + quoteEmpty(f[0]), false
	}
	if f := with(p.evidence(), ActionEncrypt); len(f) > 0 {
		return "data.evidence." + quoteEmpty(f[0]), false
	}
	return "", false
}

// evidence returns the effective rules for the raw response.
func (p *Policy) evidence() map[string]Action {
	if len(p.Evidence) > 0 {
		return p.Evidence
	}
	for _, strictest := range []Action{ActionEncrypt, ActionMask} {
		if len(with(p.Request, strictest))+len(with(p.Result, strictest)) > 0 {
			return map[string]Action{"": strictest}
		}
	}
	return nil
}

// with returns the sorted fields that have action a.
func with(rules map[string]Action, a Action) []string {
	var fields []string
	for _, field := range slices.Sorted(maps.Keys(rules)) {
		if rules[field] == a {
			fields = append(fields, field)
		}
	}
	return fields
}

func quoteEmpty(field string) string {
	if field == "" {
		return `""`
	}
	return field
}
