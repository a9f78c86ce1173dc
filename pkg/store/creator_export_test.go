package store

import "time"

// SetGroupPatience sets how long a CreateTasks call can delay the next one.
func (s *Store) SetGroupPatience(d time.Duration) { s.creations = s.newCreationBatcher(d) }

// WaitingCreations counts the CreateTasks calls of an actor that wait for their group.
func (s *Store) WaitingCreations(actor string) int { return s.creations.Waiting(actor) }
