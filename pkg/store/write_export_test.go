package store

import (
	"context"
	"slices"
)

// CallStep makes one plain step by commit_step and by nothing else.
func (s *Store) CallStep(ctx context.Context, w Write) (bool, error) {
	sql, args := plainCall([]*Write{&w}, writeColumnsOf([]*Write{&w}))
	return s.callPlain(ctx, sql, args, nil)
}

// CallSteps makes writes by commit_steps and by nothing else.
func (s *Store) CallSteps(ctx context.Context, writes ...Write) (bool, error) {
	return s.callPlain(ctx, commitStepsSQL, writeColumnsOf(pointers(writes)).asSteps(), nil)
}

// CallRuns makes writes by commit_runs and by nothing else.
func (s *Store) CallRuns(ctx context.Context, writes ...Write) ([]WriteResult, error) {
	args := writeColumnsOf(pointers(writes)).asRuns(0)
	rows, err := query(ctx, s, retried("commit", commitRunsSQL, args...), scanWriteRow)
	if err != nil {
		return nil, err
	}
	out := make([]WriteResult, len(rows))
	for _, r := range rows {
		out[r.Item-1] = writeResult(&writes[r.Item-1], r)
	}
	return out, nil
}

// Flush makes writes as if they had waited together for their turn.
func (s *Store) Flush(writes ...Write) []WriteResult {
	pending := mapSlice(writes, func(w Write) *pendingWrite { return &pendingWrite{Write: w} })
	ctx := context.Background()
	s.flushWrites(ctx, slices.Clone(pending), true)
	return mapSlice(pending, func(p *pendingWrite) WriteResult {
		s.retryWriteAlone(ctx, p)
		return p.result(ctx)
	})
}

func pointers(writes []Write) []*Write {
	out := make([]*Write, len(writes))
	for i := range writes {
		out[i] = &writes[i]
	}
	return out
}
