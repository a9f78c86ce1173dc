package tools

import (
	"errors"
	"fmt"
	"io"
	"log/slog"
	"regexp"
	"slices"
	"sync"

	"github.com/leasehold/leasehold/pkg/protocol"
)

// Deps holds the dependencies passed to an adapter's constructor.
type Deps struct {
	Logger *slog.Logger
	// HasInputSchema is set if the tool's entry has an input_schema, which its requests have passed.
	HasInputSchema bool
	// StricterOverrides names, for an entry such as "fs.*", the overrides that add an approval, a window against repeats or
	// a data policy. The names lack the prefix. While the service lacks one of them, the entry must send no write.
	StricterOverrides []string
}

// Factory creates adapters of one kind, such as "http". Add it to
// runner.Program.Tools to use it.
type Factory struct {
	// Kind is the value of `kind:` in the tool's configuration.
	Kind string
	// Config returns a pointer to a struct with yaml tags and default values. The
	// tool's config section is decoded into it. Unknown keys and durations without a
	// unit are errors.
	Config func() any
	// Describe validates cfg and returns the capabilities. It must not read secrets or
	// connect, because workers have no credentials. It may be nil if only New can
	// determine the capabilities.
	Describe func(cfg any) (Capabilities, error)
	// New returns the adapter for the named tool, and the same capabilities as
	// Describe. cfg is the pointer from Config. Errors should name the key within the
	// config section. New must not connect unless Connects is set, so that an outage
	// cannot prevent start-up.
	New func(name string, cfg any, deps Deps) (Adapter, Capabilities, error)
	// Connects declares that New contacts the service, for example to validate the settings there. New must give up
	// after a few seconds, and return the adapter all the same. It is called concurrently for all tools, so that
	// those waits do not add up.
	Connects bool
	// Tool, if set, names the only tool that this factory creates. That tool exists
	// without a configuration entry. See package functool.
	Tool string
	// Describer declares that the adapters implement [Describer].
	Describer bool
	// Pattern, if set, allows configuration entries with a name such as "fs.*". It requires Describer. It is called
	// before Describe or New, to complete and validate cfg. For an entry that overrides one tool, such as "fs.read",
	// the argument tool is the name without the prefix: "read". For the pattern's own entry, tool is empty, and the
	// adapter must serve any matching [Request.Tool].
	Pattern func(cfg any, tool string) error
}

// Tool is one configured tool.
type Tool struct {
	// Name may be a pattern such as "fs.*", which serves the matching tools that have no entry.
	Name         string
	Kind         string
	Adapter      Adapter
	Capabilities Capabilities
	// Slots is the maximum number of concurrent calls per process. It must be
	// positive.
	Slots int
	// Rate is an optional limit per dispatcher.
	Rate Rate
	// Guard applies the data policy. Nil means no policy.
	Guard Guard
	// Fleet holds optional limits across all processes.
	Fleet Fleet
	// Shared makes a tool use the slots and the rate of its pattern in place of its own.
	Shared bool
	// PauseByTenant makes a refused call pause the tool only for the call's tenant.
	PauseByTenant bool
}

// Registry is the set of tools a process has. It is immutable once built and
// safe for concurrent use.
type Registry struct {
	tools map[string]Tool
	names []string
}

// NewRegistry validates the tools and returns their registry. Names must be
// unique, and each adapter must implement the interfaces that its capabilities
// require.
func NewRegistry(list ...Tool) (*Registry, error) {
	r := &Registry{tools: make(map[string]Tool, len(list))}
	for _, t := range list {
		if _, dup := r.tools[t.Name]; dup {
			return nil, fmt.Errorf("tool %q is defined twice", t.Name)
		}
		if err := t.validate(); err != nil {
			return nil, fmt.Errorf("tool %q: %w", t.Name, err)
		}
		r.tools[t.Name] = t
		r.names = append(r.names, t.Name)
	}
	slices.Sort(r.names)
	for _, t := range list {
		if _, ok := r.tools[protocol.ToolPattern(t.Name)]; t.Shared && !ok {
			return nil, fmt.Errorf("tool %q: is shared, but no pattern matches it", t.Name)
		}
	}
	return r, nil
}

// Get returns the named tool, or else its pattern, and reports whether either exists.
func (r *Registry) Get(name string) (Tool, bool) { return protocol.LookupTool(r.tools, name) }

// Group returns the name under which a tool's calls are limited, paused automatically and counted. That is the tool's
// pattern if the tool has no entry of its own or sets [Tool.Shared], and otherwise the tool's name. It is "" for an
// unknown tool.
func (r *Registry) Group(name string) string {
	t, _ := r.Get(name)
	if t.Shared {
		return protocol.ToolPattern(name)
	}
	return t.Name
}

// Groups returns the values of [Registry.Group], sorted.
func (r *Registry) Groups() []string {
	return slices.DeleteFunc(r.Names(), func(name string) bool { return r.tools[name].Shared })
}

// Guarded returns a copy of r that uses the given guards, keyed by tool name.
func (r *Registry) Guarded(guards map[string]Guard) *Registry {
	out := &Registry{tools: make(map[string]Tool, len(r.tools)), names: r.names}
	for name, t := range r.tools {
		t.Guard = guards[name]
		out.tools[name] = t
	}
	return out
}

// Close concurrently closes the adapters that implement [io.Closer]. Call it once,
// after the last call has started. Each adapter decides how calls in flight end.
func (r *Registry) Close() error {
	errs := make([]error, len(r.names))
	var closing sync.WaitGroup
	for i, name := range r.names {
		if closer, ok := r.tools[name].Adapter.(io.Closer); ok {
			closing.Go(func() {
				defer func() {
					if recover() != nil { // another role of this process may still be storing outcomes; the value may hold a secret
						errs[i] = fmt.Errorf("close tool %q: the adapter panicked", name)
					}
				}()
				if err := closer.Close(); err != nil {
					errs[i] = fmt.Errorf("close tool %q: %w", name, err)
				}
			})
		}
	}
	closing.Wait()
	return errors.Join(errs...)
}

// Names returns the names of all tools and patterns, sorted.
func (r *Registry) Names() []string { return slices.Clone(r.names) }

// Tool names appear in metric labels, the ledger and plan files.
var validName = regexp.MustCompile(`^[A-Za-z0-9][A-Za-z0-9._-]{0,99}$`)

func (t Tool) validate() error {
	var errs []error
	pattern := protocol.IsToolPattern(t.Name)
	if t.Fleet.Limited() && (pattern || t.Shared) {
		errs = append(errs, errors.New("fleet: needs a single tool with slots of its own"))
	}
	if !pattern && !validName.MatchString(t.Name) {
		errs = append(errs, errors.New("name: must be 1 to 100 letters, digits, dots, dashes and underscores, the first a letter or digit"))
	}
	if t.Slots < 1 {
		errs = append(errs, fmt.Errorf("slots: must be above zero, not %d", t.Slots))
	}
	if err := t.Rate.Validate(); err != nil {
		errs = append(errs, fmt.Errorf("rate.%w", err))
	}
	if err := t.Fleet.Validate(); err != nil {
		errs = append(errs, fmt.Errorf("fleet.%w", err))
	}
	if t.Adapter == nil {
		errs = append(errs, errors.New("has no adapter"))
	}
	// Otherwise a missing method would be discovered only when an unknown operation needs it.
	if _, ok := t.Adapter.(Querier); (t.Capabilities.Query || t.Capabilities.Polls) && t.Adapter != nil && !ok {
		errs = append(errs, fmt.Errorf("declares a query, but its adapter %T does not implement Querier", t.Adapter))
	}
	if _, ok := t.Adapter.(Canceller); t.Capabilities.Cancel && t.Adapter != nil && !ok {
		errs = append(errs, fmt.Errorf("declares a way to cancel, but its adapter %T has none", t.Adapter))
	}
	if err := t.Capabilities.Validate(); err != nil {
		errs = append(errs, err)
	}
	return errors.Join(errs...)
}
