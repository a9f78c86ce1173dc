package main

import "sync"

// keyID names a key within its endpoint.
type keyID struct{ endpoint, key string }

// keyState is the state of a key.
type keyState int

const (
	keyFree       keyState = iota // the caller now holds the key and must finish or release it
	keyInProgress                 // another request with the key is in progress
	keyDone                       // the effect exists
	keyMismatch                   // the key was used with another body
)

// keys maps each key to its effect. Only effects survive a restart, because a request that was
// still in progress has had none.
type keys struct {
	mu      sync.Mutex // guards both maps
	effects map[keyID]Entry
	working map[keyID]string // digest
}

func newKeys(entries []Entry) *keys {
	k := &keys{effects: map[keyID]Entry{}, working: map[keyID]string{}}
	for _, e := range entries {
		if e.Kind == KindEffect && e.Key != "" {
			k.effects[keyID{e.Endpoint, e.Key}] = e
		}
	}
	return k
}

// begin reserves the request's key, or returns the state that prevents it. It also returns the
// effect, if one exists.
func (k *keys) begin(arrival Entry) (Entry, keyState) {
	id := keyID{arrival.Endpoint, arrival.Key}
	k.mu.Lock()
	defer k.mu.Unlock()
	if effect, ok := k.effects[id]; ok {
		if effect.Digest != arrival.Digest {
			return Entry{}, keyMismatch
		}
		return effect, keyDone
	}
	if digest, ok := k.working[id]; ok {
		if digest != arrival.Digest {
			return Entry{}, keyMismatch
		}
		return Entry{}, keyInProgress
	}
	k.working[id] = arrival.Digest
	return Entry{}, keyFree
}

// finish permanently binds the key to its effect.
func (k *keys) finish(effect Entry) {
	id := keyID{effect.Endpoint, effect.Key}
	k.mu.Lock()
	defer k.mu.Unlock()
	delete(k.working, id)
	k.effects[id] = effect
}

// release frees the key of a request that had no effect.
func (k *keys) release(arrival Entry) {
	k.mu.Lock()
	defer k.mu.Unlock()
	delete(k.working, keyID{arrival.Endpoint, arrival.Key})
}

// find returns a key's state and effect.
func (k *keys) find(endpoint, key string) (Entry, keyState) {
	id := keyID{endpoint, key}
	k.mu.Lock()
	defer k.mu.Unlock()
	if effect, ok := k.effects[id]; ok {
		return effect, keyDone
	}
	if _, ok := k.working[id]; ok {
		return Entry{}, keyInProgress
	}
	return Entry{}, keyFree
}
