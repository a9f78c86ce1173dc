package worker

import (
	"cmp"
	"encoding/json"
	"slices"
	"strings"

	"github.com/leasehold/leasehold/internal/tool/rules"
	"github.com/leasehold/leasehold/pkg/protocol"
)

// missingRule returns a rule in force that this worker cannot apply to the tool's requests, or "".
func (w *Worker) missingRule(tool string) string {
	inForce := w.rules.InForce(w.alive)
	own := w.ownRules(tool, inForce.For(tool).Protected)
	return inForce.Missing(tool, "request", own.With(w.adoptable(tool, inForce)...))
}

// adoptable returns the encrypt rules in force that this worker lacks and can apply.
func (w *Worker) adoptable(tool string, inForce rules.InForce) []rules.Field {
	stored := inForce.For(tool)
	if _, ok := protocol.LookupTool(w.tools, tool); !ok {
		return nil
	}
	return slices.DeleteFunc(rules.Adoptable(stored, w.ownRules(tool, stored.Protected), true), func(f rules.Field) bool {
		return !f.EncryptsRequest() || !w.encrypts(tool, f.Field, &protocol.Sealing{Fields: []string{f.Field}})
	})
}

// seal is Config.Seal plus the encrypt rules that only other processes have reported (see adoptable). The journal
// records which fields were encrypted, so a replay does not need those rules.
func (e *execution) seal(tool, document, tenant string, request json.RawMessage, as *protocol.Sealing, template bool) (
	json.RawMessage, *protocol.Sealing, error,
) {
	s := e.session.Load()
	w := s.worker
	request, own, err := w.cfg.Seal(tool, document, tenant, request, as, template)
	if err != nil || as != nil {
		return request, own, err
	}
	inForce := w.rules.InForce(w.alive)
	fields := rules.EncryptedPointers(w.adoptable(tool, inForce))
	if template && slices.ContainsFunc(fields, func(field string) bool { return enclosesReference(request, field) }) {
		s.unsealedTool.Store(&tool)
		return request, own, nil
	}
	if len(fields) == 0 {
		return request, own, nil
	}
	how := *cmp.Or(own, &protocol.Sealing{})
	request, added, err := w.cfg.Seal(tool, document, tenant, request, &protocol.Sealing{Fields: fields, Key: how.Key}, template)
	if added == nil {
		return request, own, err
	}
	how.Fields = slices.Concat(how.Fields, added.Fields)
	how.Key = added.Key
	return request, &how, err
}

// enclosesReference reports whether a field of an undo's request has a {"$ref": ...} nested inside it. If that field were
// encrypted, the reference would never be resolved.
func enclosesReference(template json.RawMessage, field string) bool {
	value, _ := protocol.Lookup(template, field)
	refs, _ := protocol.References(value)
	_, notWhole := protocol.Lookup(value, "/$ref")
	return len(refs) > 0 && notWhole != nil
}

// ownRules returns the rules that this worker has for a tool. It starts from the rules that the worker reports to the fleet,
// which may be none. From Config it then takes once_within, intent_key, resource_key, and each rule in wanted whose field
// Config.Seal encrypts.
func (w *Worker) ownRules(tool string, wanted []rules.Field) rules.Tool {
	own := w.rules.Own(tool)
	c, _ := protocol.LookupTool(w.cfg.Tools, tool)
	own.OnceWithinMS = c.OnceWithinMS
	own.IntentKey = c.IntentKey
	own.ResourceKey = c.ResourceKey
	for _, f := range wanted {
		if f.EncryptsRequest() && !slices.Contains(own.Protected, f) && w.encrypts(tool, f.Field, nil) {
			own.Protected = append(slices.Clip(own.Protected), f)
		}
	}
	return own
}

// encrypts reports whether Config.Seal encrypts a field of a sample request.
func (w *Worker) encrypts(tool, field string, as *protocol.Sealing) bool {
	if w.cfg.Seal == nil {
		return false
	}
	sample := json.RawMessage(`""`)
	for _, token := range slices.Backward(strings.Split(field, "/")[1:]) {
		name := strings.ReplaceAll(strings.ReplaceAll(token, "~1", "/"), "~0", "~")
		sample, _ = json.Marshal(map[string]json.RawMessage{name: sample}) // sample is valid JSON
	}
	_, how, err := w.cfg.Seal(tool, "sample", "default", sample, as, false)
	return err == nil && how != nil && slices.Contains(how.Fields, field)
}
