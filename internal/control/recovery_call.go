package control

import (
	"context"
	"encoding/json"
	"fmt"
	"slices"

	"github.com/leasehold/leasehold/internal/db/dbquery"
	"github.com/leasehold/leasehold/pkg/protocol"
	"github.com/leasehold/leasehold/pkg/store"
)

// DescribeCalls fills in what an operator needs to answer for the calls among subjects: their requests, what a lookup has found,
// and what reads their results. Requests and found results over 32 kB are left out.
func (s *Service) DescribeCalls(ctx context.Context, subjects []dbquery.Subject) error {
	ids := RecoveryQuestion{Subjects: subjects}.Calls()
	if len(ids) == 0 {
		return nil
	}
	operations, err := s.store.BrowseRequests(ctx, ids)
	if err != nil {
		return err
	}
	found, err := s.FoundResults(ctx, ids)
	if err != nil {
		return err
	}
	var calls []store.OperationView
	for id, o := range operations {
		o.Result = found[id]
		calls = append(calls, o)
	}
	if calls, err = s.maskOperations(ctx, calls); err != nil {
		return err
	}
	for _, o := range calls {
		operations[o.OperationID] = o
	}
	for i := range subjects {
		c := &subjects[i]
		c.Request, c.Found = operations[c.Operation()].Request, operations[c.Operation()].Result
		if c.HasResult || !slices.Contains(c.Answers, answerHappened) {
			continue
		}
		uses, err := s.resultUses(ctx, c.Operation())
		if err != nil {
			return err
		}
		c.Reads, c.NeedsResult, c.NeedsOwnResult = uses.String(), uses.NeedResult(), uses.ReachOtherCalls()
	}
	return nil
}

// checkSharedResult refuses one result for several calls if it would become part of another call. Two refunds could otherwise
// name the same charge.
func (s *Service) checkSharedResult(ctx context.Context, id protocol.OperationID) error {
	uses, err := s.resultUses(ctx, id)
	if err == nil && uses.ReachOtherCalls() {
		return fmt.Errorf("%w: it needs its own result, because %s", protocol.ErrNotAllowed, uses)
	}
	return err
}

// resultFor returns the result that a gives to a call, and whether that is the one for several calls.
func (a RecoveryAnswer) resultFor(call dbquery.Subject) (result json.RawMessage, shared bool) {
	if own := a.Results[call.ID]; own != nil || call.HasResult {
		return own, false
	}
	return a.Result, a.Result != nil
}
