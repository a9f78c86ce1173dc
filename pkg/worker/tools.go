package worker

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/leasehold/leasehold/pkg/protocol"
	"github.com/leasehold/leasehold/pkg/tools"
	"github.com/leasehold/leasehold/pkg/workflow"
)

// toolSnapshot is a tool's capabilities, and their form in the ledger.
type toolSnapshot struct {
	tools.Capabilities

	stored json.RawMessage
	// ifReadOnly applies instead if the tool's server annotates it as read-only. It is nil unless
	// that server is trusted.
	ifReadOnly *toolSnapshot
	// keyless is this snapshot without intent_key, resource_key, once_within and sets_state; see snapshotFor. It is nil
	// if the tool has none of them.
	keyless *toolSnapshot
}

func newToolSnapshot(c tools.Capabilities) (*toolSnapshot, error) {
	stored, err := json.Marshal(struct {
		tools.Capabilities
		protocol.RequestEncoding
	}{c, protocol.RequestEncoding{PlainIntegers: true}})
	if err != nil {
		return nil, fmt.Errorf("encode capabilities: %w", err)
	}
	snapshot := &toolSnapshot{Capabilities: c, stored: stored}
	keyless := c
	keyless.OnceWithinMS, keyless.IntentKey, keyless.ResourceKey, keyless.SetsState = 0, "", "", false
	if keyless != c {
		if snapshot.keyless, err = newToolSnapshot(keyless); err != nil {
			return nil, err
		}
	}
	if c.TrustAnnotations && !c.ReadOnly {
		c.ReadOnly, c.OnceWithinMS, c.IntentKey, c.SetsState = true, 0, "", false // a read has no effect to repeat
		snapshot.ifReadOnly, err = newToolSnapshot(c)
	}
	return snapshot, err
}

// tool returns the snapshot for a new operation, or nil if this worker does not have the tool.
func (w *Worker) tool(ctx context.Context, name string) *toolSnapshot {
	t, _ := protocol.LookupTool(w.tools, name)
	switch {
	case protocol.IsToolPattern(name):
		return nil
	case t != nil && t.ifReadOnly != nil && slices.Contains(w.readOnlyTools(ctx), name):
		return t.ifReadOnly
	}
	return t
}

// snapshotFor returns the snapshot of the tool's capabilities for a new operation. A rollout may add an intent_key or
// resource_key whose field an older run's request lacks. Refusing that request would fail the run. Such an operation gets the
// keyless snapshot instead, and the database puts it on hold for an operator.
func (s *session) snapshotFor(in workflow.Intent) *toolSnapshot {
	t := s.worker.tool(s.ctx, in.Tool)
	if t.keyless != nil && checkKeys(in, t.Capabilities) != nil &&
		s.worker.rules.KeysAreNew(s.worker.alive, in.Tool, s.worker.ownRules(in.Tool, nil), s.lease.RunID.MintedAt()) {
		return t.keyless
	}
	return t
}

// storedSnapshot returns the snapshot to store. It adds the digest of the tool's function signature that the calling code was
// written for. The sender cannot take that digest from its own configuration, which may belong to another release.
func (s *session) storedSnapshot(in workflow.Intent) json.RawMessage {
	stored := s.snapshotFor(in).stored
	signature := cmp.Or(in.Signature, s.worker.rules.Own(in.Tool).Signature)
	if signature == "" {
		return stored
	}
	quoted, _ := json.Marshal(signature) // a string
	return slices.Concat([]byte(`{"signature":`), quoted, []byte(","), stored[1:])
}

const (
	annotationsMaxAge  = time.Second
	annotationsTimeout = time.Second
)

// annotations caches the tools that dispatchers have recorded as read-only.
type annotations struct {
	mu       sync.Mutex // guards the fields below, and is held while they are read from the database
	readOnly []string
	readAt   time.Time
}

// readOnlyTools returns the tools that their servers annotate as read-only. After an error it returns the previous list, which
// is safe even if outdated. A tool that the list lacks is treated as one with effects. If a listed tool is no longer
// read-only, its adapter refuses to send an operation that was registered as read-only.
func (w *Worker) readOnlyTools(ctx context.Context) []string {
	a := &w.annotations
	a.mu.Lock()
	defer a.mu.Unlock()
	if time.Since(a.readAt) < annotationsMaxAge {
		return a.readOnly
	}
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), annotationsTimeout)
	defer cancel()
	if names, err := w.store.ReadOnlyTools(ctx); err != nil {
		w.log.WarnContext(ctx, "failed to read tool annotations", "error", err)
	} else {
		a.readOnly = names
	}
	a.readAt = time.Now()
	return a.readOnly
}
