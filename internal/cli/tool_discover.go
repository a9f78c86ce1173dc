package cli

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strings"
	"time"

	"go.yaml.in/yaml/v3"

	"github.com/leasehold/leasehold/internal/config"
	"github.com/leasehold/leasehold/pkg/protocol"
	"github.com/leasehold/leasehold/pkg/tools/mcptool"
)

// discoverTimeout limits discovery of one server. Starting a server may download it.
const discoverTimeout = time.Minute

// offering is a configured MCP server and the tools that it lists.
type offering struct {
	Server  string         `json:"server"`
	Tools   []offeredTool  `json:"tools"`
	Error   string         `json:"error,omitempty"`
	server  mcptool.Server // the parsed settings
	section *yaml.Node     // the settings as written
	names   map[string][]string
	// patterns maps each pattern entry, such as fs.*, to the tools that it excludes. overrides lists the tools that have their
	// own settings under a pattern entry. Both use the names that the MCP server gives its tools.
	patterns  map[string][]string
	overrides []string
}

type offeredTool struct {
	mcptool.Offer

	// ConfiguredAs lists the names under which the tool is configured.
	ConfiguredAs []string `json:"configured_as"`
	// Excluded is set if an entry such as fs.* excludes the tool.
	Excluded bool `json:"excluded,omitempty"`
}

func (e *env) discover(ctx context.Context, cfg *config.Config, only []string, asYAML bool) error {
	servers, err := e.servers(cfg, only)
	if err != nil {
		return err
	}
	var failures []error
	for _, s := range servers {
		if err := s.ask(ctx); err != nil {
			s.Error = err.Error()
			failures = append(failures, err)
		}
	}
	if asYAML {
		err = e.printSection(cfg, servers)
	} else {
		err = e.printOffers(servers)
	}
	return errors.Join(append([]error{err}, failures...)...)
}

// servers returns the distinct configured servers. If only is set, it selects them by tool name,
// URL or command.
func (e *env) servers(cfg *config.Config, only []string) (list []*offering, _ error) {
	found := map[string]bool{}
	for _, t := range cfg.Tools {
		if t.Kind != mcptool.Kind {
			if slices.Contains(only, t.Name) {
				return nil, usageError{fmt.Errorf("tool %s is of kind %s: only MCP servers support discovery", t.Name, t.Kind)}
			}
			continue
		}
		settings, err := config.Settings(t, e.program.Tools)
		if err != nil {
			return nil, usageError{fmt.Errorf("tool %s: %w", t.Name, err)}
		}
		mc, ok := settings.(*mcptool.Config)
		if !ok {
			return nil, fmt.Errorf("tool %s: discovery needs the built-in %s adapter, which this program replaces", t.Name, t.Kind)
		}
		i := slices.IndexFunc(list, func(o *offering) bool { return o.server.Same(mc.Server) })
		if i < 0 {
			i = len(list)
			list = append(list, &offering{
				Server: mc.Server.String(), Tools: []offeredTool{}, server: mc.Server,
				section: under(t.Printable(), "server"), names: map[string][]string{}, patterns: map[string][]string{},
			})
		}
		it := list[i]
		switch remote := cmp.Or(mc.Tool, t.Name); {
		case protocol.IsToolPattern(t.Name):
			it.patterns[t.Name] = mc.Exclude
		case t.IsOverride():
			it.overrides = append(it.overrides, remote)
		default:
			it.names[remote] = append(it.names[remote], t.Name)
		}
		if len(only) > 0 && (protocol.MatchesTool([]string{t.Name}, only[0]) || only[0] == mc.Server.URL || only[0] == mc.Server.Command || only[0] == it.Server) {
			found[it.Server] = true
		}
	}
	if len(only) == 0 {
		return list, nil
	}
	list = slices.DeleteFunc(list, func(o *offering) bool { return !found[o.Server] })
	if len(list) == 0 {
		return nil, fmt.Errorf("no MCP tool or server is named %q: %w", only[0], protocol.ErrNotFound)
	}
	return list, nil
}

func (o *offering) ask(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, discoverTimeout)
	defer cancel()
	offers, err := mcptool.Discover(ctx, o.server)
	if err != nil {
		return err
	}
	unlisted := slices.Concat(o.overrides, slices.Concat(slices.Collect(maps.Values(o.patterns))...))
	for _, offer := range offers {
		tool := offeredTool{Offer: offer, ConfiguredAs: append([]string{}, o.names[offer.Name]...)}
		for _, pattern := range slices.Sorted(maps.Keys(o.patterns)) {
			name := strings.TrimSuffix(pattern, "*") + offer.Name
			if slices.Contains(o.patterns[pattern], offer.Name) {
				tool.Excluded = true
			} else if protocol.ToolPattern(name) == pattern {
				tool.ConfiguredAs = append(tool.ConfiguredAs, name)
			}
		}
		o.Tools = append(o.Tools, tool)
		unlisted = slices.DeleteFunc(unlisted, func(name string) bool { return name == offer.Name })
	}
	slices.Sort(unlisted)
	if len(unlisted) > 0 {
		return fmt.Errorf("mcp server %s: overrides or exclude name tools that it does not list: %s", o.Server, strings.Join(unlisted, ", "))
	}
	return nil
}

func (e *env) printOffers(servers []*offering) error {
	var rows [][]string
	for _, s := range servers {
		for _, t := range s.Tools {
			rows = append(rows, []string{
				t.Name, strings.Join(t.ConfiguredAs, ", "), oneLine(t.Title), argumentsOf(t.Offer), strings.Join(hintsOf(t.Hints), ", "), s.Server,
			})
		}
	}
	return e.print(servers, []string{"tool", "configured as", "title", "arguments (* required)", "server hints", "server"}, rows)
}

func argumentsOf(o mcptool.Offer) string {
	out := make([]string, 0, len(o.Arguments))
	for _, a := range o.Arguments {
		text := oneLine(a.Name)
		if a.Required {
			text += "*"
		}
		if a.Type != "" {
			text += ": " + oneLine(a.Type)
		}
		out = append(out, text)
	}
	return strings.Join(out, ", ")
}

func hintsOf(h mcptool.Hints) (out []string) {
	for _, hint := range []struct {
		value   *bool
		yes, no string
	}{
		{h.ReadOnly, "read-only", "writes"},
		{h.Destructive, "destructive", "not destructive"},
		{h.Idempotent, "idempotent", "not idempotent"},
		{h.OpenWorld, "open world", "closed world"},
	} {
		switch {
		case hint.value == nil:
		case *hint.value:
			out = append(out, hint.yes)
		default:
			out = append(out, hint.no)
		}
	}
	return out
}

// oneLine makes a server's text safe for a terminal and a YAML comment.
func oneLine(s string) string {
	s = strings.Map(func(r rune) rune {
		if r < 0x20 || r >= 0x7f && r < 0xa0 || r == 0x2028 || r == 0x2029 {
			return ' '
		}
		return r
	}, s)
	return strings.Join(strings.Fields(s), " ")
}

var unfit = regexp.MustCompile(`[^A-Za-z0-9._-]+`)

// printSection prints configuration entries for the tools that have none yet. An MCP server's annotation of a tool, such as
// "destructive", can add a safeguard such as approval to the entry. An annotation never removes a safeguard.
func (e *env) printSection(cfg *config.Config, servers []*offering) error {
	taken := map[string]bool{}
	for _, t := range cfg.Tools {
		taken[t.Name] = true
	}
	list := &yaml.Node{Kind: yaml.SequenceNode}
	for _, s := range servers {
		for _, t := range s.Tools {
			if len(t.ConfiguredAs) > 0 || t.Excluded {
				continue
			}
			name := freeName(t.Name, taken)
			entry, err := entryOf(name, s.section, t)
			if err != nil {
				return fmt.Errorf("print tool %s: %w", t.Name, err)
			}
			list.Content = append(list.Content, entry)
		}
	}
	if len(list.Content) == 0 {
		e.say("all tools of these servers are already configured")
		return nil
	}
	enc := yaml.NewEncoder(e.Out)
	enc.SetIndent(2)
	if err := enc.Encode(map[string]*yaml.Node{"tools": list}); err != nil {
		return fmt.Errorf("print tools: %w", err)
	}
	return enc.Close()
}

// freeName returns a valid tool name that is not taken.
func freeName(remote string, taken map[string]bool) string {
	base := strings.TrimLeft(unfit.ReplaceAllString(remote, "-"), "._-")
	base = cmp.Or(base[:min(len(base), 90)], "tool")
	name := base
	for n := 2; taken[name]; n++ {
		name = fmt.Sprintf("%s-%d", base, n)
	}
	taken[name] = true
	return name
}

func entryOf(name string, server *yaml.Node, t offeredTool) (*yaml.Node, error) {
	type promise struct {
		Class    string `yaml:"class"`
		Approval bool   `yaml:"approval,omitempty"`
	}
	p := promise{Class: "none"}
	comment := []string{oneLine(t.Title), oneLine(t.Description)}
	h := t.Hints
	if h.ReadOnly != nil && *h.ReadOnly {
		comment = append(comment, "The server hints that this tool is read-only. Set read_only: true only after verifying that.")
	}
	if h.Idempotent != nil && *h.Idempotent {
		comment = append(comment, "The server hints that this tool is idempotent, but not for how long, so the class stays none.")
	}
	if h.Destructive != nil && *h.Destructive {
		p.Approval = true
		comment = append(comment, "The server hints that this tool is destructive, so each operation requires approval.")
	}
	if args := argumentsOf(t.Offer); args != "" {
		comment = append(comment, "Arguments (* required): "+args)
	}
	var n yaml.Node
	if err := n.Encode(struct {
		Name   string `yaml:"name"`
		Kind   string `yaml:"kind"`
		Slots  int    `yaml:"slots"`
		Config any    `yaml:"config"`
	}{name, mcptool.Kind, 1, struct {
		Server       *yaml.Node `yaml:"server"`
		Tool         string     `yaml:"tool"`
		Capabilities promise    `yaml:"capabilities"`
	}{server, t.Name, p}}); err != nil {
		return nil, err
	}
	comment = slices.DeleteFunc(comment, func(s string) bool { return s == "" })
	for i, c := range comment {
		if runes := []rune(c); len(runes) > 200 {
			c = string(runes[:200]) + "…"
		}
		comment[i] = "# " + c
	}
	n.HeadComment = strings.Join(comment, "\n")
	return &n, nil
}

// under returns the value of a mapping's key, or nil.
func under(n *yaml.Node, key string) *yaml.Node {
	if n == nil {
		return nil
	}
	for i := 0; i+1 < len(n.Content); i += 2 {
		if n.Content[i].Value == key {
			return n.Content[i+1]
		}
	}
	return nil
}
