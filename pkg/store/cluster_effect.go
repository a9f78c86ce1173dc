package store

import (
	"context"
	"encoding/json"
	"fmt"
	"time"

	"github.com/jackc/pgx/v5"

	"github.com/leasehold/leasehold/pkg/protocol"
)

// ListedEffect is an entry of a remote service's list of effects.
type ListedEffect struct {
	OperationID protocol.OperationID `json:"operation_id"`
	Tool        string               `json:"tool_name"`
	// Capabilities are the tool's, in their stored form.
	Capabilities json.RawMessage `json:"capabilities"`

	// The rest is zero if the list does not give it.
	RemoteID string          `json:"remote_id"`
	At       time.Time       `json:"at,omitzero"`
	Result   json.RawMessage `json:"-"`
	// Request has at least the value at the tool's intent_key, encrypted as a worker would. Digest is its digest.
	Request json.RawMessage `json:"request,omitempty"`
	Digest  string          `json:"digest,omitempty"`
	// Protects lists the data policy rules that were applied to Result, in the format in which a dispatcher reports its
	// rules. Result is not stored if the list lacks a rule that is in force for the tool.
	Protects json.RawMessage `json:"protects,omitempty"`
}

// EffectVerdict says what an audit does with a [ListedEffect].
type EffectVerdict struct {
	// TaskID is the root task of the effect's family, if that has survived and is known.
	TaskID protocol.TaskID
	// RecordedAs is the operation that already accounts for the effect, if any.
	RecordedAs protocol.OperationID
	// SameCall reports whether the ledger's operation with the effect's id is proven to have caused this effect.
	SameCall bool
	// Records reports whether the audit marks the operation with the effect's id as succeeded.
	Records bool
	// Keeps reports whether the audit stores the effect in the table lost_effects. Until a stored effect has been matched
	// to one of the ledger's operations, the task's family sends only read-only calls.
	Keeps bool
	// RestoresIntent reports whether the effect's intent is recorded again, so that once_within stops repeats of the effect.
	RestoresIntent bool
}

const effectVerdictColumns = `SELECT coalesce((v.effect).root_task, ''), coalesce((v.effect).recorded_as, ''),
    v.same_call, v.records, v.keeps, v.restores_intent`

const judgeEffectSQL = effectVerdictColumns + ` FROM leasehold.judge_effect($1, $2) v`

const applyEffectSQL = effectVerdictColumns + ` FROM leasehold.apply_effect($1, $2, $3, $4) v`

// AuditEffect compares an effect with the ledger after a failover or restore that may have lost commits. If applyAs is
// nil, it only returns the verdict. Otherwise it also applies the verdict, which is safe to repeat. Applying fails with
// ErrInvalid unless such a failover or restore has been acknowledged.
func (s *Store) AuditEffect(ctx context.Context, e ListedEffect, applyAs *Actor) (EffectVerdict, error) {
	verb := fmt.Sprintf("audit the effect of operation %s", e.OperationID)
	entry, err := json.Marshal(e)
	if err == nil && e.Result != nil {
		e.Result, _, err = protocol.ToStorable(e.Result)
	}
	if err != nil {
		return EffectVerdict{}, fmt.Errorf("%s: %w", verb, err)
	}
	if applyAs == nil {
		return queryRow(ctx, s, retried(verb, judgeEffectSQL, jsonText(entry), jsonText(e.Result)), pgx.RowToStructByPos[EffectVerdict])
	}
	v, err := queryRow(ctx, s, retried(verb, applyEffectSQL, jsonText(entry), jsonText(e.Result), applyAs.Name, applyAs.Reason),
		pgx.RowToStructByPos[EffectVerdict])
	if v.Records || v.RestoresIntent {
		s.notifier.send(ChannelResults)
		s.notifier.send(ChannelRuns)
	}
	return v, err
}
