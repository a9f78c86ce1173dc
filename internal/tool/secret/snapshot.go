package secret

import (
	"context"
	"sync"
)

// Snapshot remembers the secret files that a long-lived client or process was given, so that the client or process can
// be replaced after a secret is rotated. The zero value is empty. It is safe for concurrent use.
type Snapshot struct {
	mu     sync.Mutex
	values map[string]string // by file; guarded by mu
}

// Add records a file's value, which is "" if it could not be read. Only the first value of each file is kept: a client
// that rereads the file may still be using the first value as well.
func (s *Snapshot) Add(file, value string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.values == nil {
		s.values = map[string]string{}
	}
	if _, known := s.values[file]; !known {
		s.values[file] = value
	}
}

// AddCurrent reads a file, and records its value.
func (s *Snapshot) AddCurrent(file string) {
	value, _ := fromFile(file) // the reader that needs the value reports the error
	s.Add(file, value)
}

// Rotated reports whether a file now has another value. An empty or missing file does not count:
// it may be in the middle of a rewrite, and has no better value to offer.
func (s *Snapshot) Rotated() bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	for file, old := range s.values {
		if value, err := fromFile(file); err == nil && value != old {
			return true
		}
	}
	return false
}

type snapshotKey struct{}

// Watch returns a context whose snapshot gets the secret files that a user's code reads with it.
func Watch(ctx context.Context) (context.Context, *Snapshot) {
	s := new(Snapshot)
	return context.WithValue(ctx, snapshotKey{}, s), s
}

// Watched returns the snapshot of a context from [Watch].
func Watched(ctx context.Context) (*Snapshot, bool) {
	s, ok := ctx.Value(snapshotKey{}).(*Snapshot)
	return s, ok
}
