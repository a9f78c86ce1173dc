package contract

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"time"

	"github.com/leasehold/leasehold/internal/failover/configmap"
	"github.com/leasehold/leasehold/pkg/store"
)

const (
	// configMapKey holds the same JSON as the witness file.
	configMapKey = "beat.json"
	// writeSpacing is the least time between two routine writes, by the database's clock.
	writeSpacing = 5 * time.Second
	// configMapTimeout bounds Read and Advance, including retries.
	configMapTimeout = 15 * time.Second
)

// ConfigMap is a witness in a Kubernetes ConfigMap, which must exist. Its methods wait for the API server, so a Watcher
// or Keeper uses it through a mirror, which calls it in the background.
type ConfigMap struct{ client *configmap.Client }

// NewConfigMap returns the witness in a ConfigMap. See [configmap.New] for the arguments.
func NewConfigMap(name, kubeconfig string) *ConfigMap {
	return &ConfigMap{configmap.New(name, kubeconfig)}
}

// Read implements Witness.
func (c *ConfigMap) Read() (store.Beat, error) { return c.Advance(store.Beat{}) }

// Advance implements Witness. To limit writes, it skips a routine heartbeat (b.Lagging) within writeSpacing of the stored one.
func (c *ConfigMap) Advance(b store.Beat) (store.Beat, error) {
	ctx, stop := context.WithTimeout(context.Background(), configMapTimeout)
	defer stop()
	return c.exchange(ctx, b)
}

// exchange stores b if it is due, and returns the stored heartbeat. A zero b only reads.
func (c *ConfigMap) exchange(ctx context.Context, b store.Beat) (store.Beat, error) {
	var failed error
	for {
		object, stored, err := c.get(ctx)
		switch {
		case err != nil:
			return store.Beat{}, fmt.Errorf("read witness: %w", err)
		case !replaces(b, stored):
			return stored, nil
		case failed != nil:
			return store.Beat{}, fmt.Errorf("write witness: %w", failed)
		}
		b.TopEpoch = max(b.TopEpoch, stored.TopEpoch)
		content, err := json.Marshal(b)
		if err != nil {
			return store.Beat{}, fmt.Errorf("write witness: %w", err)
		}
		switch err := c.client.Set(ctx, object, configMapKey, string(content)); {
		case err == nil:
			return b, nil
		case !errors.Is(err, configmap.ErrConflict):
			// The update may have been applied despite the error, so read the ConfigMap once more before reporting a failure.
			// A false failure is harmful if b has a new incarnation: the caller would not store that incarnation in the database, and
			// every process would then refuse the database as an old primary.
			failed = err
		}
	}
}

func (c *ConfigMap) get(ctx context.Context) (configmap.Object, store.Beat, error) {
	var b store.Beat
	object, err := c.client.Get(ctx)
	if content, ok := object.Data[configMapKey]; ok {
		if err = json.Unmarshal([]byte(content), &b); err != nil {
			err = fmt.Errorf("key %s of the ConfigMap: %w", configMapKey, err)
		}
	}
	return object, b, err
}

// replaces reports whether heartbeat b should overwrite stored. Consecutive Lagging heartbeats are written at most once per
// writeSpacing. That interval counts from the stored heartbeat, so the write rate does not depend on the number of reconcilers.
func replaces(b, stored store.Beat) bool {
	switch {
	case newer(stored, b):
		return false
	case !newer(b, stored):
		return stored.Lagging && !b.Lagging
	case b.Lagging && stored.Lagging && b.Incarnation == stored.Incarnation:
		return b.At.Sub(stored.At).Abs() >= writeSpacing // the clock can jump back
	}
	return true
}
