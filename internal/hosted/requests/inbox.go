package requests

import "sync"

// inbox is an unbounded queue, so that the reader always sees a misuse or the end of the connection.
type inbox struct {
	filled chan struct{}

	mu       sync.Mutex // guards messages
	messages []message
}

func newInbox() *inbox { return &inbox{filled: make(chan struct{}, 1)} }

func (b *inbox) put(m message) {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.messages = append(b.messages, m)
	b.wake()
}

func (b *inbox) wake() {
	select {
	case b.filled <- struct{}{}:
	default:
	}
}

func (b *inbox) take() []message {
	b.mu.Lock()
	defer b.mu.Unlock()
	taken := b.messages
	b.messages = nil
	return taken
}
