package config

import (
	"fmt"
	"regexp"
	"slices"
	"strings"

	"go.yaml.in/yaml/v3"

	"github.com/leasehold/leasehold/internal/tool/intentkey"
	"github.com/leasehold/leasehold/internal/tool/schemas"
	"github.com/leasehold/leasehold/pkg/protocol"
	"github.com/leasehold/leasehold/pkg/tools"
	"github.com/leasehold/leasehold/pkg/tools/card"
	"github.com/leasehold/leasehold/pkg/tools/datapolicy"
)

// Tool is one entry of the tools list.
type Tool struct {
	// Unique name, used by steps and metrics. `NAME.*` offers all tools of an MCP server as `NAME.TOOL`.
	Name string
	// The original name of a renamed tool with `once_within`. Intents stay stored under that name, so repeats of earlier
	// calls are still caught.
	Formerly string
	// Adapter, such as `http`.
	Kind string
	// What the tool does, for an agent's model. MCP tools default to their own.
	Description string
	// JSON Schema that requests must fit. Without it, an MCP tool's own applies.
	InputSchema Document `yaml:"input_schema"`
	// Offer the tool to outside agents at `/mcp`. It needs `once_within` or `read_only`.
	Expose bool
	// Whether a caller of `/mcp` may repeat a succeeded call on purpose: `never` (default), `approve` or `allow`.
	Repeat string
	// Concurrent calls per process (default 20).
	Slots int
	// Optional limit per dispatcher: `per_second` (may be fractional) and `burst` (default:
	// one second's worth). Waiting operations stay unclaimed.
	Rate tools.Rate
	// Optional limits across all dispatchers and reconcilers: `slots` (concurrent calls) and
	// `rate` (`per_second` and `burst`).
	Fleet tools.Fleet
	// A refused call, such as one with status 429 or 401, pauses the tool only for its tenant.
	PauseByTenant bool `yaml:"pause_by_tenant"`
	// The adapter's settings.
	Config *yaml.Node
	// Signing `secrets`, each an `env` or `file` (several during rotation), and the timestamp
	// `window` (default 5m).
	Callback *Callback
	// `request`, `result` and `evidence` map JSON Pointers to `store` (default), `mask`,
	// `encrypt` or `omit-from-logs`.
	Data *datapolicy.Policy
	// What the console shows about a call. `summary` can use `${request/...}`. `lookup_url` must be
	// https, and can also use `${operation_id}` and `${remote_id}`. A review is overdue after
	// `decide_within` (default 24h).
	Card card.Card
	// Only with `NAME.*`: settings of single tools, by the server's name for each. They are merged
	// into the entry's.
	Overrides *yaml.Node

	file, place string
	// pattern is the name of the entry that t is an override of, or "".
	pattern     string
	sharesSlots bool
	// leftOut is set if the process is a dispatcher or reconciler that does not serve the tool. See Senders.
	leftOut bool
	// localOrigin is the value of LocalToolsVariable.
	localOrigin string
	// schema is InputSchema, compiled.
	schema *schemas.Schema
}

// CheckDraft applies the entry's input_schema to a request in which masks stand for unknown values.
func (t Tool) CheckDraft(request []byte) error {
	if t.schema == nil {
		return nil
	}
	return schemas.CheckRequest(t.schema, request, true)
}

// Printable returns the adapter's settings with likely secrets masked, or nil if there are none.
func (t Tool) Printable() *yaml.Node { return maskNode(t.Config) }

const defaultToolSlots = 20

// The tool registry has the same rule. Checking it here adds the line number to the error.
var toolName = regexp.MustCompile(`^[A-Za-z0-9][A-Za-z0-9._-]{0,99}$`)

func readTools(n *yaml.Node, file string, p *problems) []Tool {
	if isNull(n) {
		return nil
	}
	if n.Kind != yaml.SequenceNode {
		p.add(toolsKey, fmt.Sprintf("%s:%d", file, n.Line),
			"must be a list whose entries have name, kind, slots and config"+notThis(n))
		return nil
	}
	var list []Tool
	first := map[string]string{}
	for i, item := range n.Content {
		path := fmt.Sprintf("tools[%d]", i)
		place := fmt.Sprintf("%s:%d", file, item.Line)
		t, ok := readTool(item, path, file, p)
		if !ok {
			continue
		}
		if before, dup := first[t.Name]; dup {
			p.add(path+".name", place, fmt.Sprintf("%q is defined twice (first at %s)", t.Name, before))
			continue
		}
		first[t.Name] = place
		list = append(append(list, t), readOverrides(t, item, path, p)...)
	}
	return list
}

func readTool(n *yaml.Node, path, file string, p *problems) (Tool, bool) {
	t := Tool{Slots: defaultToolSlots, file: file, place: fmt.Sprintf("%s:%d", file, n.Line)}
	if n.Kind != yaml.MappingNode {
		p.add(path, t.place, "must be a section with name, kind, slots and config"+notThis(n))
		return t, false
	}
	before := len(p.list)
	seen := map[string]bool{}
	for i := 0; i+1 < len(n.Content); i += 2 {
		name, value := n.Content[i].Value, n.Content[i+1]
		key, place := path+"."+name, fmt.Sprintf("%s:%d", file, n.Content[i].Line)
		if seen[name] {
			p.add(key, place, "is defined twice")
			continue
		}
		seen[name] = true
		var v any
		var err error
		switch name {
		case "name":
			v, err = leaf{value: ""}.parseNode(value)
			t.Name, _ = v.(string)
		case "formerly":
			v, err = leaf{value: ""}.parseNode(value)
			t.Formerly, _ = v.(string)
		case "kind":
			v, err = leaf{value: ""}.parseNode(value)
			t.Kind, _ = v.(string)
		case "description":
			v, err = leaf{value: ""}.parseNode(value)
			t.Description, _ = v.(string)
		case "input_schema":
			if t.InputSchema, err = readDocument(value); err == nil {
				t.schema, err = schemas.Compile(t.InputSchema.JSON())
			}
		case "expose":
			v, err = leaf{value: false}.parseNode(value)
			t.Expose, _ = v.(bool)
		case "repeat":
			v, err = leaf{value: ""}.parseNode(value)
			t.Repeat, _ = v.(string)
		case "slots":
			v, err = leaf{value: 0}.parseNode(value)
			t.Slots, _ = v.(int)
		case "rate":
			t.Rate, err = readRate(value)
		case "fleet":
			t.Fleet, err = readFleet(value)
		case "pause_by_tenant":
			v, err = leaf{value: false}.parseNode(value)
			t.PauseByTenant, _ = v.(bool)
		case "config":
			t.Config = value
			err = joinIntentKeys(value, "")
		case "callback":
			t.Callback, err = readCallback(value)
		case "data":
			t.Data, err = readData(value)
		case "card":
			t.Card, err = readCard(value)
		case "overrides":
			t.Overrides = value
			err = joinIntentKeys(value, "")
		default:
			err = fmt.Errorf("unknown key%s", didYouMean(name, []string{
				"name", "formerly", "kind", "description", "input_schema", "expose", "repeat", "slots", "rate", "fleet", "pause_by_tenant",
				"config", "callback", "data", "card", "overrides",
			}))
		}
		if err != nil {
			for _, e := range unjoin(err) {
				if p.addSetting(path, file, e) {
					continue
				}
				p.add(key, place, strings.TrimPrefix(strings.TrimPrefix(e.Error(), "data."), "card."))
			}
		}
	}
	if len(p.list) > before {
		return t, false
	}
	switch {
	case toolName.MatchString(t.Name), protocol.IsToolPattern(t.Name):
		t.checkPattern(path, p)
	case strings.Contains(t.Name, "*"):
		p.add(path+".name", t.place, fmt.Sprintf("a pattern must be a name without dots, followed by .*, not %q", t.Name))
	default:
		p.add(path+".name", t.place, fmt.Sprintf(
			"must be 1 to 100 letters, digits, dots, dashes and underscores, not %q", t.Name))
	}
	if t.Formerly != "" && (!toolName.MatchString(t.Formerly) || t.Formerly == t.Name) {
		p.add(path+".formerly", t.place, fmt.Sprintf("must be the name that the tool had before, not %q", t.Formerly))
	}
	if t.Kind == "" {
		p.add(path+".kind", t.place, "is missing: name an adapter, such as http")
	}
	if t.Slots < 1 || t.Slots > 10_000 {
		p.add(path+".slots", t.place, fmt.Sprintf("must be between 1 and 10000, not %d", t.Slots))
	}
	return t, len(p.list) == before
}

// envNamedBy lists the variables that tools and models name in fields ending in _env. They are not
// rejected as unknown.
func envNamedBy(list []Tool, models []Model) []string {
	var names []string
	for _, m := range models {
		names = append(names, m.APIKeyEnv)
		for _, h := range m.Headers {
			names = append(names, h.ValueEnv)
		}
	}
	for _, t := range list {
		if t.Config != nil {
			collectEnv(t.Config, &names)
		}
		if t.Callback != nil {
			names = append(names, t.Callback.environment()...)
		}
	}
	return names
}

func collectEnv(n *yaml.Node, names *[]string) {
	if n.Kind == yaml.MappingNode {
		for i := 0; i+1 < len(n.Content); i += 2 {
			key, value := n.Content[i], n.Content[i+1]
			if value.Kind == yaml.ScalarNode && (key.Value == "env" || strings.HasSuffix(key.Value, "_env")) {
				*names = append(*names, value.Value)
			}
		}
	}
	for _, child := range n.Content {
		collectEnv(child, names)
	}
}

// joinIntentKeys replaces a list at capabilities.intent_key with the one string that adapters take. It searches n
// recursively. name is the YAML key whose value is n.
func joinIntentKeys(n *yaml.Node, name string) error {
	for i := 0; n.Kind == yaml.MappingNode && i+1 < len(n.Content); i += 2 {
		key, value := n.Content[i].Value, n.Content[i+1]
		if name != "capabilities" || key != "intent_key" || value.Kind != yaml.SequenceNode {
			if err := joinIntentKeys(value, key); err != nil {
				return err
			}
			continue
		}
		var fields []string
		if value.Decode(&fields) != nil || len(fields) == 0 || slices.ContainsFunc(fields, func(f string) bool { return !strings.HasPrefix(f, "/") }) {
			return fmt.Errorf("capabilities.intent_key on line %d must list JSON Pointers, such as [/charge, /amount]", value.Line)
		}
		*value = yaml.Node{Kind: yaml.ScalarNode, Tag: "!!str", Value: strings.Join(fields, intentkey.Separator), Line: value.Line, Column: value.Column}
	}
	return nil
}
