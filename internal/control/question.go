package control

import (
	"bytes"
	"context"
	"encoding/json"

	"github.com/leasehold/leasehold/pkg/protocol"
	"github.com/leasehold/leasehold/pkg/store"
)

// RevealQuestion returns an open question without masking, and records that in the audit log.
func (s *Service) RevealQuestion(ctx context.Context, run protocol.RunID, step protocol.StepID, by store.Actor) (protocol.Question, error) {
	ctx, err := s.admitRun(ctx, run)
	if err != nil {
		return protocol.Question{}, err
	}
	if err := CheckReason(by); err != nil {
		return protocol.Question{}, err
	}
	if _, err := s.GetRun(ctx, run); err != nil {
		return protocol.Question{}, err
	}
	return s.store.RevealQuestion(ctx, run, step, by)
}

// CheckSignalData returns an error that explains what to send if data is not JSON. example is the sample answer of the
// question that the signal answers, or nil. Empty data is valid, and means null.
func CheckSignalData(data, example json.RawMessage) error {
	if len(data) == 0 || json.Valid(data) {
		return nil
	}
	problem := "is not valid JSON"
	// The parser's error helps with a mistyped document, but not with plain text.
	if bytes.IndexAny(bytes.TrimSpace(data), `{["`) == 0 {
		problem += ": " + json.Unmarshal(data, new(json.RawMessage)).Error()
	} else if !hasShape(example) {
		problem += `. Put text in double quotes, such as "yes"`
	}
	if hasShape(example) {
		var compact bytes.Buffer
		_ = json.Compact(&compact, example) // the database has parsed it
		problem += ". The question expects an answer like " + compact.String()
	}
	return invalidField("data", problem)
}

func hasShape(example json.RawMessage) bool { return len(example) > 0 && string(example) != "null" }
