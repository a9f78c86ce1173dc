package control

import (
	"context"
	"encoding/json"
	"slices"

	"github.com/leasehold/leasehold/internal/db/dbquery"
	"github.com/leasehold/leasehold/internal/text/textfmt"
	"github.com/leasehold/leasehold/pkg/protocol"
	"github.com/leasehold/leasehold/pkg/store"
)

// CallDetail is the masked request of a call, and the last exception of its tool.
type CallDetail struct {
	// Request is nil if it is too large for a list.
	Request json.RawMessage
	// Traceback ends with the exception's class and text. A later attempt or a lookup may have succeeded.
	Traceback string
	// Exception is that class and text in one short line.
	Exception string
}

// CallDetails returns the details of the calls among steps.
func (s *Service) CallDetails(ctx context.Context, steps []store.StepView) (map[protocol.OperationID]CallDetail, error) {
	ctx, tenants, err := admitFiltered(ctx)
	if err != nil {
		return nil, err
	}
	var ids []protocol.OperationID
	var runs []protocol.RunID
	for _, st := range steps {
		if st.OperationID != "" && tenants.Allows(tenantOf(st.OperationID)) {
			ids = append(ids, st.OperationID)
			runs = append(runs, runOf(st.OperationID))
		}
	}
	calls, err := dbquery.ReadCallDetails(ctx, s.store.Pool(), ids, maxListedOutput)
	if err != nil {
		return nil, err
	}
	masks, err := s.familyMasks(ctx, slices.Compact(runs)...)
	if err != nil {
		return nil, err
	}
	details := make(map[protocol.OperationID]CallDetail, len(calls))
	for _, c := range calls {
		family := masks[runOf(c.OperationID)]
		raised := maskEvidence(c.Raised, c.Hidden, c.Results, family)
		details[c.OperationID] = CallDetail{
			Request:   maskOperation(store.OperationView{Request: c.Request, Hidden: c.Hidden}, family).Request,
			Traceback: textfmt.Traceback(raised),
			Exception: textfmt.DescribeEvidence(raised),
		}
	}
	return details, nil
}

// FailedCallErrors returns, for each failed operation, the masked error that its step shows. That text can say more
// than the workflow's error, which never includes the detail that the adapter reported.
func (s *Service) FailedCallErrors(ctx context.Context, ids []protocol.OperationID) (map[protocol.OperationID]string, error) {
	ctx, ids, err := admitOperations(ctx, ids)
	if err != nil || len(ids) == 0 {
		return nil, err
	}
	sources, runs := make([]dbquery.StepSource, len(ids)), make([]protocol.RunID, len(ids))
	for i, id := range ids {
		sources[i].OperationID, runs[i] = id, runOf(id)
	}
	outputs, err := dbquery.StepOutputs(ctx, s.store.Pool(), sources, maxListedOutput)
	if err != nil {
		return nil, err
	}
	masks, err := s.familyMasks(ctx, runs...)
	if err != nil {
		return nil, err
	}
	texts := make(map[protocol.OperationID]string, len(ids))
	for i, output := range outputs {
		st := store.StepView{OperationID: ids[i], Status: store.StepFailed}
		addOutput(&st, output, false, masks[runs[i]])
		texts[ids[i]] = st.Error
	}
	return texts, nil
}
