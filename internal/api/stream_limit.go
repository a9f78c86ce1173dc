package api

import (
	"errors"
	"sync"
)

// defaultMaxStreams bounds the memory of streams, and the rows that are polled for them.
const defaultMaxStreams = 5000

// streamLimit counts the open streams. One user or token gets half of them.
type streamLimit struct {
	limit int

	mu     sync.Mutex // guards the counts
	total  int
	byUser map[string]int
}

func (l *streamLimit) acquire(user string) error {
	l.mu.Lock()
	defer l.mu.Unlock()
	switch {
	case l.total >= l.limit:
		return errors.New("this server has too many open streams")
	case 2*l.byUser[user] >= l.limit:
		return errors.New(user + " has too many open streams on this server")
	}
	l.total++
	l.byUser[user]++
	return nil
}

func (l *streamLimit) release(user string) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.total--
	l.byUser[user]--
	if l.byUser[user] == 0 {
		delete(l.byUser, user)
	}
}
