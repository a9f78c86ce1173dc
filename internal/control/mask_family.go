package control

import (
	"context"
	"encoding/json"

	"github.com/leasehold/leasehold/internal/db/dbquery"
	"github.com/leasehold/leasehold/pkg/protocol"
	"github.com/leasehold/leasehold/pkg/tools/datapolicy"
)

// familyMask redacts the hidden values of a task family. A plan's reference, workflow code or a model
// can pass such a value to any operation of the family, whatever that tool's policy is.
type familyMask struct {
	copies []*datapolicy.Copies
	// whole is set if the family's hidden values were too large to read. Documents are then masked entirely.
	whole bool
}

func (m familyMask) cut(doc json.RawMessage) json.RawMessage {
	if m.whole {
		return datapolicy.MaskWhole(doc)
	}
	for _, c := range m.copies {
		doc = c.Cut(doc)
	}
	return doc
}

// familyMasks returns the masks of runs. A run without an entry needs none.
func (s *Service) familyMasks(ctx context.Context, runs ...protocol.RunID) (map[protocol.RunID]familyMask, error) {
	if len(runs) == 0 {
		return nil, nil
	}
	families, err := dbquery.ReadHiddenValues(ctx, s.store.Pool(), runs)
	masks := map[protocol.RunID]familyMask{}
	for _, f := range families {
		copies := &datapolicy.Copies{}
		copies.Learn(f.Values, "")
		for _, run := range f.Runs {
			masks[run] = familyMask{append(masks[run].copies, copies), masks[run].whole || f.Values == nil}
		}
	}
	return masks, err
}

func (s *Service) familyMask(ctx context.Context, run protocol.RunID) (familyMask, error) {
	masks, err := s.familyMasks(ctx, run)
	return masks[run], err
}

// runOf returns the run that registered a stored operation.
func runOf(id protocol.OperationID) protocol.RunID {
	parts, _ := protocol.ParseOperationID(id) // the database has accepted the id
	return parts.RunID
}
