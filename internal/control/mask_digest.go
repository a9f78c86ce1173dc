package control

import (
	"bytes"
	"context"
	"fmt"
	"slices"

	"github.com/leasehold/leasehold/internal/text/redact"
	"github.com/leasehold/leasehold/pkg/protocol"
	"github.com/leasehold/leasehold/pkg/store"
)

// A request's digest is a plain SHA-256, so whoever sees it can try every PIN. Views of a task with hidden fields therefore
// show no digest, and decisions tell nobody whether a guessed one is right.

// standIn returns what views show in place of o's digest. It binds a decision as the digest does, because an operation's
// request never changes. After a restore the same id can get another request, but then also another creation time.
func standIn(o store.OperationView) string {
	return protocol.Digest(fmt.Appendln(nil, o.OperationID, o.CreatedAt.UnixMicro()))
}

// maskDigests gives the operations of tasks with hidden fields their stand-ins.
func (s *Service) maskDigests(ctx context.Context, operations ...*store.OperationView) error {
	tasks := make([]protocol.TaskID, len(operations))
	for i, o := range operations {
		tasks[i] = o.TaskID
	}
	slices.Sort(tasks)
	private, err := s.hiddenTasks(ctx, slices.Compact(tasks))
	for _, o := range operations {
		if err != nil || slices.Contains(private, o.TaskID) {
			o.Digest = standIn(*o)
		}
	}
	return err
}

// storedDigest returns the digest to give to the store for a decision that names seen.
func (s *Service) storedDigest(ctx context.Context, id protocol.OperationID, seen string) (string, error) {
	o, err := s.store.GetOperation(ctx, id)
	switch {
	case err != nil:
		return "", err
	case seen == standIn(o):
		return o.Digest, nil
	case seen != o.Digest:
		return seen, nil
	}
	shown, err := s.GetOperation(ctx, id)
	// A task can get hidden fields after an operator has seen a digest. That digest stays valid if its request hides nothing.
	if shown.Digest != o.Digest && !bytes.Equal(shown.Request, o.Request) {
		return standIn(o), err // the store refuses it like any wrong guess
	}
	return seen, err
}

// withoutDigests returns m without the digests of requests and inputs.
func withoutDigests(m protocol.Mismatch) protocol.Mismatch {
	m.Recorded, m.Requested = redact.Digests(m.Recorded), redact.Digests(m.Requested)
	return m
}

// maskMismatch removes the digests from the mismatch of a task with hidden fields. m and d may be nil.
func maskMismatch(m *protocol.Mismatch, d *protocol.MismatchDetail) {
	if m != nil {
		*m = withoutDigests(*m)
	}
	if d != nil {
		d.Sends = redact.Digests(d.Sends)
	}
}

// maskMismatches applies maskMismatch to the blocked runs among runs.
func (s *Service) maskMismatches(ctx context.Context, runs []store.RunView) error {
	var tasks []protocol.TaskID
	for _, r := range runs {
		if r.Blocked != nil {
			tasks = append(tasks, r.TaskID)
		}
	}
	private, err := s.hiddenTasks(ctx, tasks)
	for i, r := range runs {
		if err != nil || slices.Contains(private, r.TaskID) {
			maskMismatch(r.Blocked, r.BlockedDetail)
			runs[i].Why = redact.Digests(r.Why)
		}
	}
	return err
}

// storedMismatch is storedDigest for the mismatch of a blocked run.
func (s *Service) storedMismatch(ctx context.Context, id protocol.RunID, seen protocol.Mismatch) (protocol.Mismatch, error) {
	run, err := s.store.GetRun(ctx, id)
	if err != nil || run.Blocked == nil {
		return seen, err
	}
	masked := withoutDigests(*run.Blocked)
	if seen == masked {
		return *run.Blocked, nil
	}
	private, err := s.hiddenTasks(ctx, []protocol.TaskID{run.TaskID})
	if len(private) > 0 {
		return withoutDigests(seen), err
	}
	return seen, err
}
