package cli

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/leasehold/leasehold/pkg/protocol"
	"github.com/leasehold/leasehold/pkg/store"
	"github.com/leasehold/leasehold/pkg/tools"
	"github.com/leasehold/leasehold/pkg/tools/datapolicy"
)

// judgeEffects adds the database's verdict to each listed effect, and with apply has it applied. It drops
// the effects that another operation accounts for.
func (e *env) judgeEffects(ctx context.Context, st *store.Store, reg *tools.Registry, found []difference, apply bool) ([]difference, error) {
	cfg, err := e.load("")
	if err != nil {
		return found, err
	}
	sealer, err := cfg.Sealer(ctx)
	if err != nil {
		return found, err
	}
	var applyAs *store.Actor
	if apply {
		applyAs = new(e.by())
	}
	dropSharedIntents(found)
	var failed error
	// Orphans go first, because a recorded call lets its run go on to them.
	for _, orphans := range []bool{true, false} {
		for i := range found {
			d := &found[i]
			if d.effect == nil || orphans != (d.Verdict == auditOrphan) {
				continue
			}
			tool, _ := reg.Get(d.Tool)
			// An entry may have a protected value in a place that the data policy does not name.
			if settings, _ := cfg.Tool(d.Tool); settings.Data != nil {
				d.effect.Result = ""
			}
			// The effect is applied even without its intent, because it must hold its task.
			listed, err := listedEffect(tool, sealer, *d.effect)
			failed = errors.Join(failed, err)
			verdict, err := st.AuditEffect(ctx, listed, applyAs)
			if err != nil {
				return found, errors.Join(failed, err)
			}
			d.explain(verdict, tool.Capabilities.OnceWithinMS > 0 && (listed.Request == nil || listed.At.IsZero()))
		}
	}
	return slices.DeleteFunc(found, func(d difference) bool { return d.accounted }), failed
}

// dropSharedIntents removes the intent of an effect that several tools list. Under the wrong tool it
// would stop a call that is no repeat.
func dropSharedIntents(found []difference) {
	first := map[[2]string]difference{}
	for _, d := range found {
		key := [2]string{string(d.Operation), d.RemoteID}
		switch other, seen := first[key]; {
		case d.effect == nil:
		case !seen:
			first[key] = d
		case other.Tool != d.Tool:
			d.effect.Intent, other.effect.Intent = "", ""
		}
	}
}

// listedEffect puts an effect into the form that may be stored.
func listedEffect(tool tools.Tool, sealer *datapolicy.Requests, effect tools.Effect) (store.ListedEffect, error) {
	listed := store.ListedEffect{OperationID: effect.OperationID, Tool: tool.Name, RemoteID: effect.RemoteID, At: effect.At}
	listed.Capabilities = tool.Capabilities.Snapshot()
	if effect.Result != "" && len(effect.Result) <= protocol.MaxValueBytes {
		listed.Result = json.RawMessage(effect.Result)
	}
	if effect.Intent == "" || effect.Intent == "null" {
		return listed, nil
	}
	request := nestAt(tool.Capabilities.IntentKey, effect.Intent)
	parts, err := protocol.ParseOperationID(effect.OperationID)
	if err == nil && sealer != nil {
		sealer.SetCapabilities(tool.Name, tool.Capabilities)
		request, _, err = sealer.Seal(tool.Name, "audit", parts.Tenant, request, nil, false)
	}
	if err == nil {
		listed.Request, listed.Digest, err = protocol.DigestRequest(request)
	}
	if err != nil {
		return listed, fmt.Errorf("tool %s: list.intent of %s: %w", tool.Name, effect.OperationID, err)
	}
	return listed, nil
}

// nestAt returns the smallest document that has value at a JSON Pointer.
func nestAt(pointer, value string) json.RawMessage {
	for _, token := range slices.Backward(strings.Split(pointer, "/")[1:]) {
		name, _ := json.Marshal(strings.NewReplacer("~1", "/", "~0", "~").Replace(token)) // a string always encodes
		value = "{" + string(name) + ":" + value + "}"
	}
	return json.RawMessage(value)
}

// explain sets what --apply does, and what is left to the operator.
func (d *difference) explain(v store.EffectVerdict, intentUnknown bool) {
	d.Task, d.accounted = v.TaskID, v.RecordedAs != ""
	if v.Records {
		d.Apply = append(d.Apply, "record")
	} else if v.Keeps {
		d.Apply = append(d.Apply, "keep")
	}
	if v.RestoresIntent {
		d.Apply = append(d.Apply, "stop repeats")
	}
	switch {
	case v.Records:
	case d.Verdict == auditHappened && !v.SameCall:
		d.Verdict, d.Detail = auditCompare, "if the requests are equal: operation resolve --happened"
	case d.Verdict == auditHappened:
		d.Detail = "if undone, cancel the run first; operation resolve --happened"
	case d.Verdict == auditOrphan && intentUnknown:
		d.Detail = "no list.intent: a repeat is sent after the release"
	}
}
