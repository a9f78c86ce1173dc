package mcptool

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"time"

	"github.com/leasehold/leasehold/pkg/tools"
	"github.com/leasehold/leasehold/pkg/tools/internal/listing"
	"github.com/leasehold/leasehold/pkg/tools/paging"
)

// List names a read-only tool of the same server that lists past effects.
type List struct {
	Tool string `yaml:"tool"`
	// Arguments of the call. A string may be or hold ${since}, ${since_unix}, ${until},
	// ${until_unix} or ${tool}.
	Arguments map[string]any `yaml:"arguments"`
	// Page names the cursor argument, which is omitted for the first page.
	Page string `yaml:"page_argument"`

	paging.Config `yaml:",inline"`
}

func (cfg *Config) checkList(refuse func(string, ...any)) {
	l := cfg.List
	switch {
	case l.Tool == "":
		refuse("list.tool: is missing")
	case l.Tool == cfg.Tool && !cfg.Capabilities.ReadOnly:
		// Listing would cause an effect.
		refuse("list.tool: is the tool itself, which is not read_only")
	}
	now := time.Now()
	for _, name := range slices.Sorted(maps.Keys(l.Arguments)) {
		if _, err := replace(l.Arguments[name], listValues("tool", now, now)); err != nil {
			refuse("list.arguments.%s: %w", name, err)
		}
	}
	reader := listing.New(l.Config, false, func(key, format string, args ...any) { refuse("list."+key+": "+format, args...) })
	_, taken := l.Arguments[l.Page]
	switch {
	case reader.Asks() && l.Page == "":
		refuse("list.page_argument: is missing: set where to send the next page's token")
	case !reader.Asks() && l.Page != "":
		refuse("list.page_argument: requires list.next")
	case taken:
		refuse("list.page_argument: is one of arguments")
	}
}

// listValues returns the placeholder values for a list.
func listValues(tool string, since, until time.Time) func(string) (json.RawMessage, error) {
	return func(expr string) (json.RawMessage, error) {
		switch expr {
		case "since":
			return json.Marshal(since.UTC().Format(time.RFC3339))
		case "since_unix":
			return strconv.AppendInt(nil, since.Unix(), 10), nil
		case "until":
			return json.Marshal(until.UTC().Format(time.RFC3339))
		case "until_unix":
			return strconv.AppendInt(nil, until.Unix(), 10), nil
		case "tool":
			return json.Marshal(tool)
		}
		return nil, errors.New("is not one of ${since}, ${since_unix}, ${until}, ${until_unix}, ${tool}")
	}
}

// lists adds List to an adapter. It is a separate type because having the method declares the
// capability.
type lists struct{ of *adapter }

// The combinations of List with the other optional methods.
type (
	adapterLister struct {
		*adapter
		lists
	}
	querierLister struct {
		querier
		lists
	}
)

var (
	_ tools.Lister  = adapterLister{}
	_ tools.Querier = querierLister{}
)

// List implements tools.Lister. The tool's limits apply to each page. The whole list has no limit,
// because it may be long.
func (l lists) List(ctx context.Context, tool string, since time.Time, found func(tools.Effect) error) error {
	a, of := l.of, l.of.cfg.List
	config := of.Config
	if config.RemoteID == "" {
		config.RemoteID = a.cfg.RemoteID
	}
	// check has already validated the configuration.
	reader := listing.New(config, false, func(string, string, ...any) {})
	given := listValues(tool, since, time.Now().Add(listing.Ahead))
	return reader.Walk(since, a.server.known, func(token json.RawMessage) (listing.Page, error) {
		args := map[string]any{}
		for name, value := range of.Arguments {
			made, err := replace(value, given)
			if err != nil {
				return listing.Page{}, fmt.Errorf("list.arguments.%s: %w", name, err)
			}
			args[name] = made
		}
		if token != nil {
			args[of.Page] = token
		}
		x := a.exchange(ctx, of.Tool, args, tools.Request{})
		switch {
		case x.err != nil:
			return listing.Page{}, x.err
		case x.result.NeedsInput() || x.result.IsError:
			return listing.Page{}, errors.New("tool " + of.Tool + " reports an error: " + text(x.result))
		}
		return listing.Page{Doc: document(x.result)}, nil
	}, found)
}
