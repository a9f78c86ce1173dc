package audit

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/leasehold/leasehold/internal/tool/intentkey"
	"github.com/leasehold/leasehold/pkg/protocol"
	"github.com/leasehold/leasehold/pkg/store"
	"github.com/leasehold/leasehold/pkg/tools"
	"github.com/leasehold/leasehold/pkg/tools/datapolicy"
)

// judgeListed adds the database's verdict to each listed effect, and has it applied unless this is a dry run.
func (a *Auditor) judgeListed(ctx context.Context) error {
	dropSharedIntents(a.found)
	steps := newListedSteps(a.found)
	for _, step := range applyOrder(a.found) {
		d, effect := step.finding, *step.finding.effect
		tool, _ := a.reg.Get(d.Tool)
		// If the tool has a data policy, a listed result or remote id may contain a protected value from the request.
		// So drop both here. Later, lookUp can apply the policy and store the result, because it has the request.
		if settings, _ := a.cfg.Tool(d.Tool); settings.Data != nil {
			effect.Result, effect.RemoteID = "", ""
		}
		if step.keepOnly {
			effect.Result, effect.At = "", time.Time{}
			d = &Difference{}
		}
		// Store the effect even if the intent that the tool's list.intent setting extracts is invalid. Otherwise nothing would keep
		// its task from repeating the call after "failover release".
		listed, invalid := listedEffect(tool, a.sealer, effect)
		if !step.keepOnly {
			a.failed = errors.Join(a.failed, invalid)
		}
		undo, err := a.undoOfLostEffect(ctx, steps, listed)
		if err != nil {
			return err
		}
		if undo != "" {
			d.Detail = "its intent is free: it was undone by " + string(undo)
			continue
		}
		if err := a.judge(ctx, d, listed); err != nil {
			return err
		}
	}
	return nil
}

// judge passes a found effect to the database, and notes the database's verdict in d. The database applies the effect
// unless this is a dry run. If the effect's result lacks a field that the workflow will read, judge passes the effect
// without its result.
func (a *Auditor) judge(ctx context.Context, d *Difference, effect store.ListedEffect) error {
	var unusable error
	if effect.Result != nil {
		_, unusable = a.st.CheckResult(ctx, effect.OperationID, effect.Result)
	}
	if unusable != nil {
		if !errors.Is(unusable, protocol.ErrNotAllowed) {
			return unusable
		}
		effect.Result = nil
	}
	verdict, err := a.st.AuditEffect(ctx, effect, a.applyAs)
	if err != nil {
		return err
	}
	tool, _ := a.reg.Get(effect.Tool)
	d.explain(verdict, tool.Capabilities.OnceWithinMS > 0 && (effect.Request == nil || effect.At.IsZero()))
	if unusable != nil && d.Verdict == auditHappened {
		d.Detail = "what was found lacks a field that is read: operation resolve --happened --result"
	}
	return nil
}

// auditStep is one call of AuditEffect.
type auditStep struct {
	finding *Difference
	// keepOnly stores the effect without its result and time. It then marks no operation succeeded, and restores no once_within
	// intent.
	keepOnly bool
}

// applyOrder orders the listed effects in three passes.
//
// The first pass only stores the effects that have an intent and a prepared operation (keepOnly). Otherwise an orphan
// with the same once_within intent would make that operation count as a repeat.
//
// The second pass stores the orphans, which are effects without an operation.
//
// The third pass marks the known operations as succeeded, so that their runs continue. It comes last because a run
// would send its next call again unless that call's effect were already stored as an orphan.
func applyOrder(found []*Difference) []auditStep {
	var prepared, orphans, known []auditStep
	for _, d := range found {
		switch {
		case d.effect == nil:
		case d.Verdict == auditOrphan:
			orphans = append(orphans, auditStep{finding: d})
		default:
			known = append(known, auditStep{finding: d})
			if d.Status == string(protocol.OperationPrepared) && d.effect.Intent != "" {
				prepared = append(prepared, auditStep{finding: d, keepOnly: true})
			}
		}
	}
	return slices.Concat(prepared, orphans, known)
}

// dropSharedIntents clears the intent of an effect that the lists of several tools contain. It is not known which tool made the
// call, and an intent that is restored for the wrong tool would make once_within stop a call that is no repeat.
func dropSharedIntents(found []*Difference) {
	first := map[[2]string]*Difference{}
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
	request := json.RawMessage(effect.Intent)
	if fields := intentkey.Fields(tool.Capabilities.IntentKey); len(fields) == 1 {
		request = nestAt(fields[0], effect.Intent)
	}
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
func (d *Difference) explain(v store.EffectVerdict, intentUnknown bool) {
	d.Task, d.accounted, d.lacksIntent = v.TaskID, v.RecordedAs != "", intentUnknown
	stopsRepeats := v.RestoresIntent || slices.Contains(d.Apply, "stop repeats")
	d.Apply = nil
	d.Detail = ""
	if v.Records {
		d.Apply = append(d.Apply, "record")
	} else if v.Keeps {
		d.Apply = append(d.Apply, "keep")
	}
	if stopsRepeats {
		d.Apply = append(d.Apply, "stop repeats")
	}
	switch {
	case v.Records:
	case d.Verdict == auditHappened && !v.SameCall:
		d.Verdict, d.Detail = auditCompare, "if the requests are equal: operation resolve --happened"
	case d.Verdict == auditHappened:
		d.Detail = "it needs an operator: see failover questions"
	case d.Verdict == auditOrphan && intentUnknown:
		d.Detail = "no list.intent: a repeat is sent after the release"
	}
}
