package audit

import (
	"context"
	"crypto/sha256"
	"fmt"

	"github.com/leasehold/leasehold/pkg/protocol"
	"github.com/leasehold/leasehold/pkg/store"
)

// listedSteps has the operations that the lists show, by tenant and step.
type listedSteps map[[2]string]protocol.OperationID

func newListedSteps(found []*Difference) listedSteps {
	steps := listedSteps{}
	for _, d := range found {
		if parts, err := protocol.ParseOperationID(d.Operation); err == nil && d.effect != nil {
			steps[[2]string{parts.Tenant, string(parts.StepID)}] = d.Operation
		}
	}
	return steps
}

// undoOf returns the listed call with which a compensation task has undone id, or "". It derives that call's step id from id, as
// the SQL function undo_step_id does.
func (s listedSteps) undoOf(id protocol.OperationID) protocol.OperationID {
	parts, err := protocol.ParseOperationID(id)
	if err != nil {
		return ""
	}
	digest := sha256.Sum256([]byte(id))
	return s[[2]string{parts.Tenant, fmt.Sprintf("%.111s:%x", parts.StepID, digest[:8])}]
}

// undoOfLostEffect returns the id of the listed call that has undone an effect whose task is lost entirely, or "". The caller
// must not restore that effect's intent: no run is left to record the undo, so once_within would stop a valid new call. A task
// that has survived records its own undo.
func (a *Auditor) undoOfLostEffect(ctx context.Context, steps listedSteps, effect store.ListedEffect) (protocol.OperationID, error) {
	undo := steps.undoOf(effect.OperationID)
	if undo == "" {
		return "", nil
	}
	verdict, err := a.st.AuditEffect(ctx, effect, nil)
	if err != nil || verdict.Keeps || !verdict.RestoresIntent {
		return "", err
	}
	return undo, nil
}
