package worker

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"time"

	"github.com/leasehold/leasehold/internal/loops"
	"github.com/leasehold/leasehold/internal/tool/intentkey"
	"github.com/leasehold/leasehold/pkg/backoff"
	"github.com/leasehold/leasehold/pkg/protocol"
	"github.com/leasehold/leasehold/pkg/tools"
	"github.com/leasehold/leasehold/pkg/workflow"
)

// intentRules holds the settings of a worker's tools that concern repeated intents.
type intentRules struct {
	// once has the tools with once_within, and keys the intent_key of the others.
	once map[string]bool
	keys map[string]string
	// changed is signalled when an operation with once_within is registered or ends.
	changed chan struct{}
}

func newIntentRules(all map[string]tools.Capabilities) *intentRules {
	r := &intentRules{map[string]bool{}, map[string]string{}, make(chan struct{}, 1)}
	for tool, c := range all {
		if c.OnceWithinMS > 0 {
			r.once[tool], c.IntentKey = true, ""
		}
		// If the pattern that matches the tool, such as "fs.*", has an intent_key, store the tool's own key even if it
		// is empty. Reading r.keys for the tool would otherwise fall back to the pattern's key.
		if c.IntentKey != "" || all[protocol.ToolPattern(tool)].IntentKey != "" {
			r.keys[tool] = c.IntentKey
		}
	}
	return r
}

// noteCall must be called when an operation is registered and when it ends.
func (r *intentRules) noteCall(tool string) {
	if once, _ := protocol.LookupTool(r.once, tool); once {
		signal(r.changed)
	}
}

// decideRepeats releases or stops the operations that wait for the holder of their intent. Even if no tool has once_within, it
// polls at a long interval, because such operations may be left from an earlier configuration.
func (w *Worker) decideRepeats(ctx context.Context) {
	interval := w.cfg.LeaseTTL
	if len(w.intents.once) > 0 {
		interval = min(interval, w.cfg.PollInterval)
	}
	for {
		select {
		case <-ctx.Done():
			return
		case <-w.intents.changed:
		case <-time.After(backoff.Spread(interval)):
		}
		stopped, err := w.store.DecideRepeats(ctx)
		for tool, n := range stopped {
			if _, own := w.tools[tool]; !own && w.tools[protocol.ToolPattern(tool)] != nil {
				tool = protocol.ToolPattern(tool) // label the metric with the pattern, because its tool names are unbounded
			}
			w.metrics.RepeatsStopped(tool, n)
		}
		if err != nil && ctx.Err() == nil {
			w.log.WarnContext(ctx, "failed to decide waiting repeats", "error", err)
			loops.Sleep(ctx, interval)
		}
		loops.Sleep(ctx, 25*time.Millisecond) // under load, many operations share the next call
	}
}

// checkKeys returns an error if a request lacks what its tool's resource_key, intent_key or
// once_within needs. The database refuses the same requests, but cannot give the reason.
func checkKeys(in workflow.Intent, c tools.Capabilities) error {
	once := c.OnceWithinMS > 0
	const problem = "the field %s is missing or empty, and tool %q needs it as its %s"
	isMissing := func(pointer string) bool {
		value, err := protocol.Lookup(in.Body, pointer)
		return errors.Is(err, protocol.ErrNotFound) || string(value) == "null"
	}
	if c.ResourceKey != "" && isMissing(c.ResourceKey) {
		return fmt.Errorf(problem, c.ResourceKey, in.Tool, "resource_key")
	}
	if c.IntentKey != "" {
		// Without once_within, a key of one field may be an empty string.
		if _, field := intentkey.Value(c.IntentKey, in.Body); field != "" && (once || isMissing(c.IntentKey)) {
			return fmt.Errorf(problem, field, in.Tool, "intent_key")
		}
	}
	if !once || !protocol.HoldsSealed(in.Body) {
		return nil
	}
	_, err := protocol.ReplaceEach(in.Body, func(pointer string, value json.RawMessage) (json.RawMessage, error) {
		if s, ok := protocol.ParseSealed(value); ok && s.For != "once#" && intentkey.Overlaps(c.IntentKey, pointer) {
			return nil, fmt.Errorf("once_within of tool %q cannot compare the field %s, which was encrypted elsewhere: set intent_key to another field", in.Tool, pointer)
		}
		return nil, nil
	})
	return err
}
