package tools

import (
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"math"
	"time"

	"github.com/leasehold/leasehold/internal/tool/intentkey"
	"github.com/leasehold/leasehold/pkg/protocol"
)

// The values of Capabilities.OnCancel. The empty string means OnCancelPerson.
const (
	OnCancelPerson   = "person"
	OnCancelComplete = "complete"
	OnCancelCancel   = "cancel"
)

// maxDurationMS is the largest time.Duration, in milliseconds.
const maxDurationMS = math.MaxInt64 / int64(time.Millisecond)

// Retention returns RetentionMS as a duration. Zero means unknown.
func (c Capabilities) Retention() time.Duration {
	return time.Duration(c.RetentionMS) * time.Millisecond
}

// Settle returns SettleMS as a duration.
func (c Capabilities) Settle() time.Duration {
	return time.Duration(c.SettleMS) * time.Millisecond
}

// Heartbeat returns HeartbeatMS as a duration.
func (c Capabilities) Heartbeat() time.Duration {
	return time.Duration(c.HeartbeatMS) * time.Millisecond
}

// Validate reports every invalid or inconsistent setting by its configuration key.
func (c Capabilities) Validate() error {
	var errs []error
	refuse := func(format string, args ...any) { errs = append(errs, fmt.Errorf(format, args...)) }

	switch c.Class {
	case ClassIdempotencyKey:
	case ClassDeterministicID, ClassOperationQuery:
		if !c.Query && c.HeartbeatMS == 0 {
			refuse("class: %q needs a query, and this tool has none", c.Class)
		}
	case ClassNone:
		if c.Query {
			refuse("class: a tool that can be queried is of class %q at least, not %q", ClassOperationQuery, c.Class)
		}
	default:
		refuse("class: %q is not one of %q, %q, %q, %q", c.Class,
			ClassIdempotencyKey, ClassDeterministicID, ClassOperationQuery, ClassNone)
	}

	switch c.OnCancel {
	case "", OnCancelPerson, OnCancelComplete:
	case OnCancelCancel:
		if !c.Cancel {
			refuse("on_cancel: %q needs a way to cancel, and this tool has none", OnCancelCancel)
		}
	default:
		refuse("on_cancel: %q is not one of %q, %q, %q", c.OnCancel, OnCancelPerson, OnCancelComplete, OnCancelCancel)
	}
	if c.Cancel && c.OnCancel != OnCancelCancel {
		refuse("on_cancel: must be %q for a tool that supports cancellation", OnCancelCancel)
	}

	for _, d := range []struct {
		name string
		ms   int64
	}{{"retention", c.RetentionMS}, {"max_request", c.MaxRequestMS}, {"settle", c.SettleMS}} {
		if d.ms < 0 || d.ms > maxDurationMS {
			refuse("%s: %dms is not a usable duration", d.name, d.ms)
		}
	}
	if c.MaxRequestMS == 0 {
		// Without this bound an earlier attempt could always be in flight, so no resend would be
		// safe.
		refuse("max_request: must be above zero")
	}

	if c.RetentionMS > 0 && c.Class != ClassIdempotencyKey {
		refuse("retention: needs class %q", ClassIdempotencyKey)
	}
	if c.RetentionMS > 0 && c.RetentionMS/2 <= (c.MaxRequestMS+c.SettleMS)/2 {
		// A key that expires before the earliest allowed resend gives no protection, although the
		// tool would look safe.
		refuse("retention: must be longer than max_request and settle together, or absent (unknown)")
	}
	if c.RejectsMismatch && c.Class != ClassIdempotencyKey {
		refuse("rejects_mismatch: needs class %q", ClassIdempotencyKey)
	}
	if c.KeyCheckedFirst && c.Class != ClassIdempotencyKey && c.Class != ClassDeterministicID {
		refuse("key_checked_first: needs class %q or %q", ClassIdempotencyKey, ClassDeterministicID)
	}
	if err := protocol.ValidatePointer(c.ResourceKey); err != nil {
		refuse("resource_key: %v", err)
	}
	if err := protocol.ValidatePointer(c.IntentKey); err != nil {
		refuse("intent_key: %v", err)
	}
	if c.OnceWithinMS != 0 && (c.OnceWithinMS < time.Second.Milliseconds() || c.OnceWithinMS > maxDurationMS) {
		refuse("once_within: must be at least 1s, or absent")
	}
	if c.OnceWithinMS != 0 && c.ReadOnly {
		refuse("once_within: a read_only tool has no effect to repeat")
	}
	if len(intentkey.Fields(c.ResourceKey)) > 1 {
		refuse("resource_key: must be one field")
	}
	if c.SetsState && (c.OnceWithinMS == 0 || c.ResourceKey == "") {
		refuse("sets_state: needs once_within and resource_key")
	}
	if c.SetsState && c.IntentKey != "" && (c.IntentKey == c.ResourceKey || !intentkey.Overlaps(c.IntentKey, c.ResourceKey)) {
		refuse("sets_state: intent_key must be absent, or have the resource and the state")
	}
	if c.AbsenceIsProof && !c.Query {
		refuse("absence_is_proof: needs a query")
	}
	if c.SettleMS > 0 && !c.Query {
		refuse("settle: needs a query")
	}
	if c.Attempts < 0 || c.Attempts > maxAttempts {
		refuse("attempts: must be from 1 to %d, or absent, not %d", maxAttempts, c.Attempts)
	}
	if c.Attempts > 0 && !c.allowsAttempts() {
		refuse("attempts: needs absence_is_proof or read_only, because otherwise another attempt could repeat the effect")
	}
	if c.Repeatable && c.Attempts > 0 && !c.ReadOnly {
		refuse("repeatable: allows no attempts, because the call is resent without a proof of absence")
	}
	if c.Repeatable && c.Class == ClassIdempotencyKey && c.RetentionMS == 0 && !c.ReadOnly {
		refuse("repeatable: with class %q it needs retention, because a resend is safe only while the service knows the key", c.Class)
	}
	if c.HeartbeatMS != 0 {
		errs = append(errs, c.validateResumable())
	}
	return errors.Join(errs...)
}

// validateResumable allows ClassNone for a read, and because the database reduces a call to that class if its senders' settings differ.
func (c Capabilities) validateResumable() error {
	resumes := c.Class == ClassDeterministicID && c.KeyCheckedFirst && c.OnCancel == OnCancelComplete
	switch {
	case c.HeartbeatMS < (5*time.Second).Milliseconds() || c.HeartbeatMS > (10*time.Minute).Milliseconds():
		return errors.New("heartbeat: must be from 5s to 10m")
	case c.Query || c.CallsBack || c.Polls:
		return errors.New("heartbeat: a resumable tool has no query, poll or callback")
	case !resumes && c.Class != ClassNone:
		return errors.New("heartbeat: needs a resumable function tool")
	}
	return nil
}

const maxAttempts = 100

func (c Capabilities) allowsAttempts() bool { return c.AbsenceIsProof || c.ReadOnly }

// Snapshot returns the JSON that is stored with an operation.
func (c Capabilities) Snapshot() json.RawMessage {
	b, err := json.Marshal(c)
	if err != nil {
		// Strings, integers and booleans always encode.
		panic(fmt.Sprintf("encode capabilities: %v", err))
	}
	return b
}

// ParseCapabilities decodes and validates a snapshot. It ignores unknown keys,
// which a newer release may have written.
func ParseCapabilities(snapshot json.RawMessage) (Capabilities, error) {
	var c Capabilities
	if err := json.Unmarshal(snapshot, &c); err != nil {
		return Capabilities{}, fmt.Errorf("read stored capabilities: %w", err)
	}
	if !c.allowsAttempts() {
		c.Attempts = 0 // the database removes ReadOnly and AbsenceIsProof if the reconciler's settings differ from the sender's
	}
	if err := c.Validate(); err != nil {
		return Capabilities{}, fmt.Errorf("read stored capabilities: %w", err)
	}
	return c, nil
}

// CapabilityConfig is the YAML form of [Capabilities], for use in an adapter's settings. Each field corresponds to the
// Capabilities field of the same name, which for a duration has the suffix MS.
type CapabilityConfig struct {
	Class           string        `yaml:"class"`
	ReadOnly        bool          `yaml:"read_only"`
	Retention       time.Duration `yaml:"retention"`
	MaxRequest      time.Duration `yaml:"max_request"`
	Settle          time.Duration `yaml:"settle"`
	AbsenceIsProof  bool          `yaml:"absence_is_proof"`
	ResourceKey     string        `yaml:"resource_key"`
	IntentKey       string        `yaml:"intent_key"`
	Approval        bool          `yaml:"approval"`
	SecondPerson    bool          `yaml:"second_person"`
	RejectsMismatch bool          `yaml:"rejects_mismatch"`
	OnCancel        string        `yaml:"on_cancel"`
	KeyCheckedFirst bool          `yaml:"key_checked_first"`
	OnceWithin      time.Duration `yaml:"once_within"`

	SeparateApprover bool `yaml:"separate_approver"`
	// SetsState lets a call repeat within once_within if another call has changed its resource since.
	SetsState bool `yaml:"sets_state"`
	// Attempts is how often a read, or a call that is proven absent, is tried.
	Attempts int `yaml:"attempts"`
	// Repeatable declares that two attempts have the effect of one, even if they overlap.
	Repeatable bool `yaml:"repeatable"`
}

// Capabilities converts c. query reports whether the tool supports queries.
func (c CapabilityConfig) Capabilities(query bool) Capabilities {
	// Do not round a window below one millisecond to zero, which would disable it.
	window := cmp.Or(c.OnceWithin.Milliseconds(), int64(cmp.Compare(c.OnceWithin, 0)))
	return Capabilities{
		Class:           Class(c.Class),
		Query:           query,
		ReadOnly:        c.ReadOnly,
		RetentionMS:     c.Retention.Milliseconds(),
		MaxRequestMS:    c.MaxRequest.Milliseconds(),
		SettleMS:        c.Settle.Milliseconds(),
		AbsenceIsProof:  c.AbsenceIsProof,
		ResourceKey:     c.ResourceKey,
		IntentKey:       c.IntentKey,
		Approval:        c.Approval,
		SecondPerson:    c.SecondPerson,
		RejectsMismatch: c.RejectsMismatch,
		OnCancel:        c.OnCancel,
		KeyCheckedFirst: c.KeyCheckedFirst,
		OnceWithinMS:    window,

		SeparateApprover: c.SeparateApprover,
		SetsState:        c.SetsState,
		Attempts:         c.Attempts,
		Repeatable:       c.Repeatable,
	}
}
