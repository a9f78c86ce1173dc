package config

import (
	"errors"
	"fmt"
	"io"
	"strings"
	"sync"

	"go.yaml.in/yaml/v3"

	"github.com/leasehold/leasehold/pkg/protocol"
	"github.com/leasehold/leasehold/pkg/tools"
)

// BuildRegistry builds the configured tools. Each config section is decoded strictly into its factory's settings. If
// any tools cannot be built, the error is an *Error with the problems of all of them. The caller must close the
// registry.
func BuildRegistry(c *Config, factories []tools.Factory, deps tools.Deps) (*tools.Registry, error) {
	byKind, err := kinds(factories)
	if err != nil {
		return nil, err
	}
	made, errs := make([]tools.Tool, len(c.Tools)), make([]error, len(c.Tools))
	var connecting sync.WaitGroup
	for i, t := range c.Tools {
		buildTool := func() { made[i], errs[i] = build(c, t, byKind, deps) }
		if byKind[t.Kind].Connects {
			connecting.Go(buildTool)
		} else { // other factories need not be safe for concurrent use
			buildTool()
		}
	}
	connecting.Wait()
	var p problems
	var list []tools.Tool
	for i, t := range c.Tools {
		if errs[i] != nil {
			p.addTool(t, errs[i])
			continue
		}
		list = append(list, made[i])
	}
	if err := p.err(); err != nil {
		closeAdapters(list)
		return nil, err
	}
	reg, err := tools.NewRegistry(list...)
	if err != nil {
		closeAdapters(list)
		return nil, fmt.Errorf("build tools: %w", err)
	}
	return reg, nil
}

// Promises returns the capabilities of the configured tools, for a process without their
// credentials. It reads no secrets and opens nothing, unless a factory lacks Describe.
func Promises(c *Config, factories []tools.Factory, deps tools.Deps) (map[string]tools.Capabilities, error) {
	byKind, err := kinds(factories)
	if err != nil {
		return nil, err
	}
	var p problems
	out := make(map[string]tools.Capabilities, len(c.Tools))
	for _, t := range c.Tools {
		promise, err := describe(t, byKind, deps)
		promise.CallsBack = t.Callback != nil
		if err == nil {
			err = promise.Validate()
		}
		if err == nil {
			err = errors.Join(t.applyPolicy(&promise), t.checkExposure(promise))
		}
		if err != nil {
			p.addTool(t, err)
			continue
		}
		out[t.Name] = promise
	}
	return out, p.err()
}

// closeAdapters closes the adapters that were built before another tool failed. It ignores their
// errors in favour of that failure.
func closeAdapters(list []tools.Tool) {
	for _, t := range list {
		if closer, ok := t.Adapter.(io.Closer); ok {
			_ = closer.Close()
		}
	}
}

func describe(t Tool, byKind map[string]tools.Factory, deps tools.Deps) (tools.Capabilities, error) {
	f, settings, err := settingsOf(t, byKind)
	if err != nil {
		return tools.Capabilities{}, err
	}
	if f.Describe != nil {
		return f.Describe(settings)
	}
	adapter, promise, err := f.New(t.Name, settings, deps)
	if err == nil {
		closeAdapters([]tools.Tool{{Adapter: adapter}})
	}
	return promise, err
}

func build(c *Config, t Tool, byKind map[string]tools.Factory, deps tools.Deps) (tools.Tool, error) {
	f, settings, err := settingsOf(t, byKind)
	if err != nil {
		return tools.Tool{}, err
	}
	deps.HasInputSchema, deps.StricterOverrides = t.InputSchema != "", c.stricterOverrides(t, byKind, deps)
	adapter, promise, err := f.New(t.Name, settings, deps)
	if err != nil {
		return tools.Tool{}, err
	}
	promise.CallsBack = t.Callback != nil
	if err := errors.Join(t.applyPolicy(&promise), t.checkExposure(promise)); err != nil {
		closeAdapters([]tools.Tool{{Adapter: adapter}})
		return tools.Tool{}, err
	}
	made := tools.Tool{
		Name: t.Name, Kind: t.Kind, Slots: t.Slots, Rate: t.Rate, Fleet: t.Fleet, Adapter: adapter, Capabilities: promise,
		Shared: t.sharesSlots, PauseByTenant: t.PauseByTenant,
	}
	if err := c.checkTimeout(adapter); err != nil && promise.HeartbeatMS == 0 {
		closeAdapters([]tools.Tool{made})
		return tools.Tool{}, err
	}
	return made, nil
}

// applyPolicy adds the data policy's hidden fields to the capabilities, and validates the
// combination.
func (t Tool) applyPolicy(promise *tools.Capabilities) error {
	if t.Data == nil {
		return nil
	}
	promise.Hidden = t.Data.Hidden()
	return t.Data.ValidateFor(*promise)
}

// Settings decodes a tool's config section and returns a pointer to its factory's settings.
func Settings(t Tool, factories []tools.Factory) (any, error) {
	byKind, err := kinds(factories)
	if err != nil {
		return nil, err
	}
	_, settings, err := settingsOf(t, byKind)
	return settings, err
}

func settingsOf(t Tool, byKind map[string]tools.Factory) (tools.Factory, any, error) {
	f, ok := byKind[factoryKey(t.Kind, t.Name)]
	if !ok {
		f, ok = byKind[t.Kind]
	}
	if !ok {
		kinds := sortedKeys(byKind)
		return f, nil, fmt.Errorf("kind %q is not linked into this program, which has %s%s",
			t.Kind, strings.Join(kinds, ", "), didYouMean(t.Kind, kinds))
	}
	settings := f.Config()
	err := errors.Join(decodeSettings(t.presetDefaults(), "config", settings), decodeSettings(t.Config, "config", settings))
	switch {
	case err != nil:
	case t.IsOverride() && f.Pattern != nil:
		err = f.Pattern(settings, strings.TrimPrefix(t.Name, strings.TrimSuffix(t.pattern, "*")))
	case !protocol.IsToolPattern(t.Name):
	case f.Pattern != nil:
		err = f.Pattern(settings, "")
	default:
		err = fmt.Errorf("name: a tool of kind %q cannot be a pattern", t.Kind)
	}
	return f, settings, err
}

// presetDefaults returns the settings that replace a factory's defaults for this tool, or nil. For a Python tool, it sets the default
// timeout to zero. The HTTP adapter takes zero to mean that the user set no timeout, and derives one. The factory's nonzero
// default would look like a value that the user had set.
func (t Tool) presetDefaults() *yaml.Node {
	if t.Kind != "http" || t.Config == nil || scalarUnder(t.Config, "preset") != "python" {
		return nil
	}
	return &yaml.Node{Kind: yaml.MappingNode, Content: []*yaml.Node{{Kind: yaml.ScalarNode, Value: "timeout"}, {Kind: yaml.ScalarNode, Value: "0s"}}}
}

func kinds(factories []tools.Factory) (map[string]tools.Factory, error) {
	byKind := make(map[string]tools.Factory, len(factories))
	for _, f := range factories {
		key := factoryKey(f.Kind, f.Tool)
		if _, dup := byKind[key]; dup {
			return nil, fmt.Errorf("two adapters of kind %q are linked into this program", f.Kind)
		}
		byKind[key] = f
	}
	return byKind, nil
}

func (p *problems) addTool(t Tool, err error) {
	for _, e := range unjoin(err) {
		if !p.addSetting("tools."+t.Name, t.file, e) {
			p.add("tools."+t.Name, t.place, e.Error())
		}
	}
}

// checkTimeout rejects a timeout that outlasts the longest claim. The response could then no longer be stored.
func (c *Config) checkTimeout(a tools.Adapter) error {
	if limited, ok := a.(tools.Bounded); ok && limited.RequestTimeout()+c.Dispatcher.SendMargin >= maxTTL {
		return fmt.Errorf("timeout (%s) + dispatcher.send_margin (%s) must be less than %s: for longer work, use a resumable function tool, or start a job and wait for its callback or a signal",
			display(limited.RequestTimeout()), display(c.Dispatcher.SendMargin), display(maxTTL))
	}
	return nil
}

// unjoin flattens joined errors, so that each becomes a separate problem.
func unjoin(err error) []error {
	var joined interface{ Unwrap() []error }
	if !errors.As(err, &joined) {
		return []error{err}
	}
	var out []error
	for _, e := range joined.Unwrap() {
		out = append(out, unjoin(e)...)
	}
	return out
}
