//go:build suite

package ordinary_test

import (
	"fmt"
	"path/filepath"
	"strings"

	"go.yaml.in/yaml/v3"
)

const secretVariable = "TOOL_RECORDS_SECRET"

// profile is what a service can do, and how a user declares that.
type profile struct {
	name string

	readOnly bool
	// keyed means that requests have an Idempotency-Key.
	keyed bool
	// deduplicates means that the service remembers keys or names. Otherwise a resend repeats the effect.
	deduplicates bool
	// queryClass is the class of a tool that has a query.
	queryClass    string
	provesAbsence bool
	// mcpEntry is the last part of the name of an MCP entry. It is empty for an HTTP tool.
	mcpEntry string
	// function is the name of a Python tool's function in testdata/records.py.
	function string
	// attempts is the capability of that name. Zero leaves it unset.
	attempts int
}

var (
	httpProfiles = []profile{
		{name: "none"},
		{name: "read", readOnly: true},
		{name: "key", keyed: true},
		{name: "retention", keyed: true, deduplicates: true},
		{name: "named", queryClass: "deterministic_id", deduplicates: true},
		{name: "query", queryClass: "operation_query"},
		{name: "proof", queryClass: "operation_query", provesAbsence: true},
	}
	mcpProfiles = []profile{{name: "single", mcpEntry: "create"}, {name: "server", mcpEntry: "*"}}

	pyDef      = profile{name: "def", function: "plain"}
	pyAsync    = profile{name: "async", function: "awaiting"}
	pyBlocking = profile{name: "async", function: "blocking"}
	pyForking  = profile{name: "def", function: "forking"}
	pyLookup   = profile{name: "lookup", function: "plain", queryClass: "operation_query"}
	pyProof    = profile{name: "proof", function: "awaiting", queryClass: "operation_query", provesAbsence: true}
	pyAttempts = profile{name: "attempts", function: "awaiting", queryClass: "operation_query", provesAbsence: true, attempts: 3}
	pyRead     = profile{name: "read", function: "awaiting", readOnly: true, attempts: 3}
)

func (p profile) operation() string {
	if p.readOnly {
		return "read"
	}
	return "create"
}

func (p profile) request(ref string) string {
	switch {
	case p.mcpEntry != "", p.function != "":
		return fmt.Sprintf(`{"ref": %q}`, ref)
	case p.readOnly:
		return fmt.Sprintf(`{"query": {"ref": %q}}`, ref)
	}
	return fmt.Sprintf(`{"body": {"ref": %q}}`, ref)
}

// toolEntry returns the lane's item of the tools section.
func (l *lane) toolEntry() string {
	switch l.profile.mcpEntry {
	case "":
		return l.importTool()
	case "*":
		return fmt.Sprintf("- {name: %s.*, kind: mcp, config: {server: {url: '%s/mcp'}}}\n", l.name, l.service.url)
	}
	return fmt.Sprintf("- {name: %s, kind: mcp, config: {server: {url: '%s/mcp'}, tool: create}}\n", l.tool(), l.service.url)
}

// importTool runs `tool import`, and adds only what a document cannot say: credentials and a query.
func (l *lane) importTool() string {
	p := l.profile
	document, err := filepath.Abs("testdata/records.yaml")
	l.site.check(err)
	args := []string{"tool", "import", document, "--operation", p.operation(), "--prefix", l.name, "--base-url", l.service.url}
	edits := []string{"auth: {oauth2: {client_id: leasehold, client_secret_env: " + secretVariable + "}}"}
	if p.keyed {
		args = append(args, "--preset", "ietf", "--max-request", "15s")
	}
	switch {
	case !p.deduplicates:
	case !p.keyed:
		edits = append(edits, "key: {param: name}")
	case l.site.importsRetention:
		args = append(args, "--retention", "24h")
	default:
		edits = append(edits, "capabilities: {retention: 24h}")
	}
	if p.queryClass != "" {
		edits = append(edits,
			fmt.Sprintf("query: {url: '%s/search?reference=${operation_id}', found: /data/0}", l.service.url),
			fmt.Sprintf("capabilities: {class: %s, max_request: 15s, settle: 5s, absence_is_proof: %t}", p.queryClass, p.provesAbsence))
	}

	var printed struct{ Tools []yaml.Node }
	l.site.check(yaml.Unmarshal([]byte(l.site.Leasehold(nil, args...).Must(l.site.T)), &printed))
	var edit yaml.Node
	l.site.check(yaml.Unmarshal([]byte("config: {"+strings.Join(edits, ", ")+"}"), &edit))
	merge(&printed.Tools[0], edit.Content[0])
	entry, err := yaml.Marshal(printed.Tools)
	l.site.check(err)
	return string(entry)
}

// merge merges mappings key by key, and replaces any other value.
func merge(into, from *yaml.Node) {
	if into.Kind != yaml.MappingNode {
		*into = *from
		return
	}
	for i := 0; i < len(from.Content); i += 2 {
		merge(member(into, from.Content[i]), from.Content[i+1])
	}
}

// member returns the value of a key, which it adds if necessary.
func member(mapping, key *yaml.Node) *yaml.Node {
	for i := 0; i < len(mapping.Content); i += 2 {
		if mapping.Content[i].Value == key.Value {
			return mapping.Content[i+1]
		}
	}
	value := &yaml.Node{}
	mapping.Content = append(mapping.Content, key, value)
	return value
}
