package config

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"go.yaml.in/yaml/v3"

	"github.com/leasehold/leasehold/pkg/protocol"
)

// Notify is one entry of the notify list.
type Notify struct {
	// The configured tool to call. Each tool can have one entry.
	Tool string `yaml:"tool"`
	// Any of `approval`, `question`, `review`, `blocked`, `failed` and `stuck` (default: all).
	Events []string `yaml:"events,omitempty,flow"`
	// The queue of the notifications' runs (default `default`). A worker must serve `plan` there.
	Queue string `yaml:"queue,omitempty"`

	place string
}

func notifyEvents() []string {
	return []string{"approval", "question", "review", "blocked", "failed", "stuck"}
}

// withDefaultEvents completes the entries that list no events.
func withDefaultEvents(list []Notify) []Notify {
	for i := range list {
		if list[i].Events == nil {
			list[i].Events = notifyEvents()
		}
	}
	return list
}

func readNotify(n *yaml.Node, file string, p *problems) []Notify {
	return readList(n, notifyKey, "tool and events", file, p, func(r *Notify, place string, earlier []Notify, require requirer) {
		r.place, r.Queue = place, cmp.Or(r.Queue, "default")
		require(!slices.ContainsFunc(earlier, func(other Notify) bool { return other.Tool == r.Tool }), "tool",
			fmt.Sprintf("%q has two entries; list its events in one", r.Tool))
		require(r.Events == nil || len(r.Events) > 0, "events", "must not be empty")
		for _, event := range r.Events {
			require(slices.Contains(notifyEvents(), event), "events", fmt.Sprintf("%q is not one of %s", event, strings.Join(notifyEvents(), ", ")))
		}
	})
}

func (c *Config) validateNotify(p *problems) {
	var names []string
	for _, t := range c.Tools {
		names = append(names, t.Name)
	}
	for i, r := range c.Notify {
		if protocol.IsToolPattern(r.Tool) || !protocol.MatchesTool(names, r.Tool) {
			p.add(fmt.Sprintf("notify[%d].tool", i), r.place, fmt.Sprintf("%q is not a configured tool%s", r.Tool, didYouMean(r.Tool, names)))
		}
	}
}

// EffectiveNotify returns the notify section as YAML.
func (c *Config) EffectiveNotify() (string, error) { return printList(notifyKey, c.Notify) }
