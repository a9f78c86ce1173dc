package control

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"strings"

	"github.com/leasehold/leasehold/internal/config"
	"github.com/leasehold/leasehold/pkg/protocol"
	"github.com/leasehold/leasehold/pkg/store"
	"github.com/leasehold/leasehold/pkg/tools"
	"github.com/leasehold/leasehold/pkg/tools/datapolicy"
)

// protectRequest restores the masked fields of an edited request and encrypts the new ones.
func (s *Service) protectRequest(ctx context.Context, id protocol.OperationID, edited json.RawMessage) (json.RawMessage, error) {
	op, cfg, err := s.operationAndConfig(ctx, id)
	if err != nil {
		return nil, err
	}
	family, err := s.familyMask(ctx, op.RunID)
	if err != nil {
		return nil, err
	}
	body, err := restoreRequest(op, family, edited)
	if err != nil {
		return nil, err
	}
	if err := s.requireDataRules(ctx, cfg, op, "request"); err != nil {
		return nil, err
	}
	if err := s.rules.CheckRequest(ctx, op.Tool, "", body, false); errors.Is(err, protocol.ErrInvalid) {
		return nil, &protocol.FieldError{Field: "request", Err: err}
	} else if err != nil {
		return nil, err
	}
	sealer, err := cfg.Sealer(ctx)
	if err != nil {
		return nil, err
	}
	if sealer == nil {
		return body, checkStillEncrypted(op, body)
	}
	parts, err := protocol.ParseOperationID(id)
	if err != nil {
		return nil, err
	}
	review, err := s.Review(ctx, id)
	if err != nil {
		return nil, err
	}
	sealer.SetCapabilities(op.Tool, review.Capabilities)
	if body, _, err = sealer.Seal(op.Tool, "amend/"+string(id), parts.Tenant, body, nil, false); err != nil {
		return nil, err
	}
	return body, checkStillEncrypted(op, body)
}

// checkStillEncrypted refuses an edited request that has a plain value in a field that is stored encrypted. Such a
// value remains if this process lacks the keys or the rule to encrypt the field.
func checkStillEncrypted(op store.OperationView, edited json.RawMessage) error {
	_, err := protocol.ReplaceEach(op.Request, func(pointer string, stored json.RawMessage) (json.RawMessage, error) {
		if _, sealed := protocol.ParseSealed(stored); !sealed {
			return nil, nil
		}
		value, err := protocol.Lookup(edited, pointer)
		if _, sealed := protocol.ParseSealed(value); err == nil && !sealed {
			return nil, invalidField("request", fmt.Sprintf("changes the encrypted field %q, which needs a configuration with the keys and that rule of the tool %q", pointer, op.Tool))
		}
		return stored, nil
	})
	return err
}

// restoreRequest puts the stored values in the place of the masks that an operator was shown.
func restoreRequest(op store.OperationView, family familyMask, edited json.RawMessage) (json.RawMessage, error) {
	if family.whole {
		return datapolicy.Restore(op.Request, edited, "")
	}
	fields := hiddenFields(op).Request
	shown := maskOperation(op, family).Request
	if !bytes.Equal(shown, datapolicy.Mask(op.Request, fields...)) {
		var err error
		if edited, err = restoreCopies(op.Request, shown, edited); err != nil {
			return nil, err
		}
	}
	return datapolicy.Restore(op.Request, edited, fields...)
}

// restoreCopies returns edited with the stored value in place of each string that contains ***, which is how a hidden
// value was shown. It returns an error if the operator has changed, moved or added such a string, because the tool
// would get the asterisks.
func restoreCopies(stored, shown, edited json.RawMessage) (json.RawMessage, error) {
	return protocol.ReplaceEach(edited, func(pointer string, value json.RawMessage) (json.RawMessage, error) {
		var text, before string
		if value[0] != '"' || json.Unmarshal(value, &text) != nil || !strings.Contains(text, "***") {
			return nil, nil
		}
		if was, err := protocol.Lookup(shown, pointer); err != nil || json.Unmarshal(was, &before) != nil || before != text {
			return nil, invalidField("request", fmt.Sprintf("has a changed or moved text with *** at %q: give its whole value", pointer))
		}
		return protocol.Lookup(stored, pointer)
	})
}

// protectResult applies the tool's data policy to a result that an operator entered.
func (s *Service) protectResult(ctx context.Context, id protocol.OperationID, result json.RawMessage) (json.RawMessage, error) {
	op, cfg, err := s.operationAndConfig(ctx, id)
	if err != nil {
		return nil, err
	}
	if err := s.requireDataRules(ctx, cfg, op, "result"); err != nil {
		return nil, err
	}
	guard, err := cfg.ResultGuard(ctx, op.Tool)
	if guard == nil || err != nil {
		return result, err
	}
	result = guard.Keep(id, tools.Outcome{Kind: tools.Succeeded, Result: result}).Result
	// Encryption is randomized. When a second operator confirms a proposal with the same result, reuse the proposal's
	// ciphertext. Otherwise the database would see a different decision.
	if op.Proposal != nil {
		if proposed, err := protocol.Lookup(op.Proposal.Content, "/result"); err == nil && sameDigest(result, proposed) {
			return proposed, nil
		}
	}
	return result, nil
}

func (s *Service) operationAndConfig(ctx context.Context, id protocol.OperationID) (store.OperationView, *config.Config, error) {
	op, err := s.store.GetOperation(ctx, id)
	if err != nil {
		return op, nil, err
	}
	cfg, err := s.options.Config()
	return op, cfg, err
}

func sameDigest(a, b json.RawMessage) bool {
	_, first, errA := protocol.DigestRequest(a)
	_, second, errB := protocol.DigestRequest(b)
	return errA == nil && errB == nil && first == second
}
