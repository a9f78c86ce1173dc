package store

import "time"

// SetGroupPatience sets how long a CreateTasks call can hold up the next one.
func (s *Store) SetGroupPatience(d time.Duration) { s.creations.patience = d }

// WaitingCreations counts the CreateTasks calls of an actor that wait for their group.
func (s *Store) WaitingCreations(actor string) int {
	s.creations.mu.Lock()
	defer s.creations.mu.Unlock()
	return len(s.creations.waiting[actor])
}
