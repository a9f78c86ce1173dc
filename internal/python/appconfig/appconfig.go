// Package appconfig completes a configuration file with what the code of a Python app says about itself.
// Capabilities, approval and data rules come only from the file.
package appconfig

import (
	"encoding/json"
	"fmt"
	"net"
	"net/url"
	"slices"
	"strings"

	"go.yaml.in/yaml/v3"

	"github.com/leasehold/leasehold/internal/text/textfmt"
)

// Description is what `python -m leasehold describe` prints.
type Description struct {
	Workflows []string `json:"workflows"`
	Tools     []Tool   `json:"tools"`
}

// Tool is a decorated function.
type Tool struct {
	Name         string          `json:"name"`
	Description  string          `json:"description"`
	InputSchema  json.RawMessage `json:"input_schema"`
	Lookup       bool            `json:"lookup"`
	ResultSchema json.RawMessage `json:"result_schema"`
	// ResultFields has the paths that the result's type declares, such as "items.*.price".
	ResultFields []string `json:"result_fields"`
	Undo         Undo     `json:"undo"`
	// Blocking says that the function is a plain def, which the app cannot cancel.
	Blocking bool `json:"blocking"`
}

// Undo is the function that undoes another. It is zero if there is none.
type Undo struct {
	Tool       string   `json:"tool"`
	Parameters []string `json:"parameters"`
}

// Server is a process of the app. The address of the tools' server is a URL.
type Server struct {
	Address   string `json:"address"`
	TokenFile string `json:"token_file"`
}

const preset = "python"

// FirstPartialEntry returns the name of the first tool entry without a kind, or "".
func FirstPartialEntry(file *yaml.Node) string {
	for _, entry := range get(file, "tools").Content {
		if get(entry, "kind").Value == "" {
			return get(entry, "name").Value
		}
	}
	return ""
}

// DescribeEntries builds a substitute Description from the configuration file, for an app that cannot be imported. Each tool entry
// that has no kind or that calls the app becomes a Tool, so that the file's data rules still apply. The substitute has no
// function signatures, and its undos do not inherit the data rules of their calls.
func DescribeEntries(file *yaml.Node) (d Description) {
	for _, entry := range get(file, "tools").Content {
		if get(entry, "kind").Value == "" || CallsApp(get(entry, "config")) {
			hasClass := !slices.Contains([]string{"", "none"}, get(entry, "config", "capabilities", "class").Value)
			d.Tools = append(d.Tools, Tool{Name: get(entry, "name").Value, Lookup: hasClass})
		}
	}
	return d
}

// CallsApp reports whether an entry with this config section, which may be nil, is for a tool of an app.
func CallsApp(config *yaml.Node) bool { return config != nil && get(config, "preset").Value == preset }

// AddWorkflows has the worker run the app's workflows.
func (d Description) AddWorkflows(file *yaml.Node, server Server) {
	names := &yaml.Node{Kind: yaml.SequenceNode, Style: yaml.FlowStyle}
	for _, name := range d.Workflows {
		names.Content = append(names.Content, text(name))
	}
	app := section(section(file, "worker"), "app")
	set(app, "workflows", names)
	set(app, "address", text(server.Address))
	set(app, "token_file", text(server.TokenFile))
}

// AddTools adds or completes an entry for each of the app's tools, and returns those entries.
func (d Description) AddTools(file *yaml.Node, server Server) ([]*yaml.Node, error) {
	list := ensure(file, "tools", &yaml.Node{Kind: yaml.SequenceNode})
	if list.Kind != yaml.SequenceNode {
		return nil, fmt.Errorf("line %d: tools: must be a list", list.Line)
	}
	if err := d.checkEntries(list.Content); err != nil {
		return nil, err
	}
	var entries []*yaml.Node
	for _, tool := range d.Tools {
		i := slices.IndexFunc(list.Content, func(entry *yaml.Node) bool { return get(entry, "name").Value == tool.Name })
		if i < 0 {
			i = len(list.Content)
			list.Content = append(list.Content, &yaml.Node{Kind: yaml.MappingNode})
		}
		if err := tool.complete(list.Content[i], server); err != nil {
			return nil, fmt.Errorf("tool %s: %w", tool.Name, err)
		}
		entries = append(entries, list.Content[i])
	}
	for i, tool := range d.Tools {
		if undo := slices.Index(d.toolNames(), tool.Undo.Tool); undo >= 0 {
			tool.Undo.passRules(entries[i], entries[undo])
		}
	}
	return entries, nil
}

func (d Description) toolNames() (names []string) {
	for _, tool := range d.Tools {
		names = append(names, tool.Name)
	}
	return names
}

// checkEntries refuses a misspelt name, which would leave a tool without its approval.
func (d Description) checkEntries(entries []*yaml.Node) error {
	names := d.toolNames()
	for i, entry := range entries {
		name := get(entry, "name").Value
		partial := get(entry, "kind").Value == ""
		switch known := slices.Contains(names, name); {
		case !known && partial:
			hint := ""
			if near := textfmt.Nearest(name, names); near != "" {
				hint = fmt.Sprintf("; did you mean %q?", near)
			}
			return fmt.Errorf("line %d: tools[%d].name: the app has no tool %q, and the entry has no kind%s", entry.Line, i, name, hint)
		case known && !partial && get(entry, "config", "preset").Value != preset:
			return fmt.Errorf("line %d: tools[%d].name: the app has a tool %q too: rename one, or remove the entry's kind", entry.Line, i, name)
		}
	}
	return nil
}

func (t Tool) complete(entry *yaml.Node, server Server) error {
	ensure(entry, "name", text(t.Name))
	ensure(entry, "kind", text("http"))
	if t.Description != "" {
		ensure(entry, "description", text(t.Description))
	}
	if t.InputSchema != nil {
		var schema yaml.Node
		if err := yaml.Unmarshal(t.InputSchema, &schema); err != nil {
			return fmt.Errorf("input_schema: %w", err)
		}
		ensure(entry, "input_schema", unstyled(schema.Content[0]))
	}
	config := section(entry, "config")
	config.Style = 0
	set(config, "preset", text(preset))
	set(config, "url", text(strings.TrimRight(server.Address, "/")+"/tools/"+t.Name))
	auth := &yaml.Node{Kind: yaml.MappingNode, Style: yaml.FlowStyle}
	set(section(auth, "bearer"), "token_file", text(server.TokenFile))
	set(config, "auth", auth)
	if class := ensure(section(config, "capabilities"), "class", text("none")); t.Lookup && class.Value != "none" {
		section(config, "query")
	}
	if err := t.checkAttempts(get(config, "capabilities")); err != nil {
		return err
	}
	t.nameProtectedResult(entry)
	return t.checkDataRules(entry)
}

// checkAttempts refuses the setting attempts for a plain def that writes. The app cannot cancel a plain def, so a resend could
// start on another replica while the first call is still running.
func (t Tool) checkAttempts(capabilities *yaml.Node) error {
	var caps struct {
		Attempts int  `yaml:"attempts"`
		ReadOnly bool `yaml:"read_only"`
	}
	_ = capabilities.Decode(&caps) // the configuration's own checks report a wrong type
	if t.Blocking && caps.Attempts > 0 && !caps.ReadOnly {
		return fmt.Errorf("line %d: config.capabilities.attempts: the function is a plain def that writes, and nothing can stop it before a resend: "+
			"make it an async def, or remove attempts", get(capabilities, "attempts").Line)
	}
	return nil
}

// Warnings lists what may be a mistake in a file that AddTools has completed.
func (d Description) Warnings(file *yaml.Node) (warnings []string) {
	for _, entry := range get(file, "tools").Content {
		name := get(entry, "name").Value
		switch i := slices.Index(d.toolNames(), name); {
		case i < 0 && get(entry, "config", "preset").Value == preset:
			warnings = append(warnings, "the app has no tool "+name+". If you have renamed it, rename its entry, or it loses its rules")
		case i >= 0 && d.Tools[i].Lookup && get(entry, "config", "query").IsZero():
			warnings = append(warnings, "tool "+name+" has class none, so its lookup is not used: give it class operation_query")
		}
		if i := slices.Index(d.toolNames(), name); i >= 0 && d.Tools[i].keepsOldSchema(entry) {
			warnings = append(warnings, "the input_schema of tool "+name+" was printed from another signature: remove it to get the current one")
		}
	}
	return warnings
}

// keepLoopbackModels leaves the models that a test can serve.
func keepLoopbackModels(list *yaml.Node) {
	list.Content = slices.DeleteFunc(list.Content, func(model *yaml.Node) bool {
		base, err := url.Parse(get(model, "base_url").Value)
		return err != nil || base.Hostname() != "localhost" && !net.ParseIP(base.Hostname()).IsLoopback()
	})
}

// keepLedgerRules removes the capabilities that need support from the real service, such as a lookup. The stub that
// replaces a tool in a test can keep only a key, and the rules that Leasehold enforces itself.
func keepLedgerRules(capabilities *yaml.Node, keyed bool) {
	keys := []string{"approval", "read_only", "once_within", "intent_key", "resource_key", "sets_state", "max_request", "repeatable"}
	var readOnly bool
	if get(capabilities, "read_only").Decode(&readOnly) == nil && readOnly {
		keys = append(keys, "attempts") // a write may have attempts only with a lookup, which a stub lacks
	}
	if keyed {
		keys = append(keys, "class", "retention", "key_checked_first")
		set(capabilities, "class", text("idempotency_key"))
		ensure(capabilities, "retention", text("24h")) // a preset has supplied it
	}
	keep(capabilities, keys...)
}

// Stub rewrites the file for a test: the app serves every tool, and settings that could reach the outside world are dropped. A
// tool keeps its schema and the rules that the ledger applies. hasKeyedPreset reports whether a config section gets an idempotency
// key and its retention from a preset.
func (d *Description) Stub(file *yaml.Node, hasKeyedPreset func(config *yaml.Node) bool) {
	keep(file, "edition", "data", "tools", "models")
	keepLoopbackModels(get(file, "models"))
	list := get(file, "tools")
	list.Content = slices.DeleteFunc(list.Content, func(entry *yaml.Node) bool { return strings.HasSuffix(get(entry, "name").Value, "*") })
	for _, entry := range list.Content {
		name := get(entry, "name").Value
		known := slices.Contains(d.toolNames(), name)
		config := get(entry, "config")
		if get(entry, "kind").Value != "" && (!known || get(config, "preset").Value != preset) {
			capabilities := get(config, "capabilities")
			keyed := get(capabilities, "class").Value == "idempotency_key" && !get(capabilities, "retention").IsZero()
			if hasKeyedPreset(config) {
				capabilities, keyed = section(config, "capabilities"), true
			}
			keepLedgerRules(capabilities, keyed)
			if !known {
				d.Tools = append(d.Tools, Tool{Name: name})
			}
		}
		keep(entry, "name", "input_schema", "data", "config")
		keep(config, "capabilities", "timeout", "max_answer")
	}
}
