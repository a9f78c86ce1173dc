package appconfig

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"go.yaml.in/yaml/v3"

	"github.com/leasehold/leasehold/internal/text/document"
)

func setup(t *testing.T, content string) (*Description, *yaml.Node) {
	t.Helper()
	name := filepath.Join(t.TempDir(), "leasehold.yaml")
	if err := os.WriteFile(name, []byte(content), 0o600); err != nil {
		t.Fatal(err)
	}
	file, err := document.Load(name)
	if err != nil {
		t.Fatal(err)
	}
	return &Description{Tools: []Tool{{Name: "pay", Lookup: true}, {Name: "ship"}, {Name: "mail", Lookup: true}}}, file
}

func TestEntriesKeepTheirRulesAndGetTheirOwnAddress(t *testing.T) {
	t.Parallel()
	app, file := setup(t, `tools: [{name: pay, config: &both {capabilities: {class: idempotency_key, approval: true}}}, {name: ship, config: *both},
  {name: old, kind: http, config: {preset: python}}]`)
	entries, err := app.AddTools(file, Server{Address: "http://app/"})
	if err != nil {
		t.Fatal(err)
	}
	for i, want := range []string{"http://app/tools/pay idempotency_key true", "http://app/tools/ship idempotency_key true", "http://app/tools/mail none "} {
		config := get(entries[i], "config")
		got := get(config, "url").Value + " " + get(config, "capabilities", "class").Value + " " + get(config, "capabilities", "approval").Value
		if queried := !get(config, "query").IsZero(); got != want || queried != (i == 0) {
			t.Errorf("entry %d: %s, query %t", i, got, queried)
		}
	}
	if w := app.Warnings(file); len(w) != 2 || !strings.Contains(w[0], "no tool old") || !strings.Contains(w[1], "mail has class none") {
		t.Errorf("warnings: %q", w)
	}
}

func TestEntryThatMissesItsFunctionIsRefused(t *testing.T) {
	t.Parallel()
	for content, want := range map[string]string{
		`tools: [{name: shipp}]`:           `did you mean "ship"`,
		`tools: [{name: ship, kind: sql}]`: `the app has a tool "ship" too`,
		`tools: {ship: {}}`:                "tools: must be a list",
	} {
		app, file := setup(t, content)
		if _, err := app.AddTools(file, Server{}); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: %v", content, err)
		}
	}
}

func TestAttemptsAreRefusedOnlyForAPlainDefThatWrites(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		entry, capability string
		refused           bool
	}{
		"plain write":  {"name: pay", "absence_is_proof", true},
		"plain read":   {"name: pay", "read_only", false},
		"async write":  {"name: mail", "absence_is_proof", false},
		"stubbed read": {"name: crm, kind: http", "read_only", false},
	} {
		app, file := setup(t, `tools: [{`+c.entry+`, config: {timeout: 10m, capabilities: {attempts: 3, `+c.capability+`: true}}}]`)
		app.Tools[0].Blocking = true
		app.Stub(file, func(*yaml.Node) bool { return false })
		if _, err := app.AddTools(file, Server{}); c.refused != (err != nil) || c.refused && !strings.Contains(err.Error(), "capabilities.attempts") {
			t.Errorf("%s: %v", name, err)
		}
		config := get(get(file, "tools").Content[0], "config")
		if get(config, "timeout").Value != "10m" || get(config, "capabilities", "attempts").Value != "3" {
			t.Errorf("%s: the entry has lost its timeout or its attempts", name)
		}
	}
}

func TestStubbedFileReachesNothingOutside(t *testing.T) {
	t.Parallel()
	app, file := setup(t, `
models: [{base_url: outside}]
tools:
  - {name: "fs.*", kind: mcp, config: {server: outside}}
  - {name: crm, kind: http, config: {url: outside, query: {url: outside}, capabilities: {class: operation_query, approval: true}}}
  - {name: pay, kind: http, config: {preset: python, url: outside, proxy: {url: outside}}}`)
	app.Stub(file, func(*yaml.Node) bool { return false })
	if _, err := app.AddTools(file, Server{}); err != nil {
		t.Fatal(err)
	}
	if out, _ := yaml.Marshal(file); strings.Contains(string(out), "outside") || !strings.Contains(string(out), "approval: true") {
		t.Errorf("%s", out)
	}
}

func TestDataRuleMustNameAField(t *testing.T) {
	t.Parallel()
	const request = `{"$defs": {"Card": {"properties": {"cardNo": {"type": "string"}}}}, "additionalProperties": false, "properties": {
		"card": {"anyOf": [{"$ref": "#/$defs/Card"}, {"type": "null"}]}, "cards": {"items": {"$ref": "#/$defs/Card"}}, "free": {"type": "object"}}}`
	for pointer, valid := range map[string]bool{
		"/card": true, "/card/cardNo": true, "/cards/0/cardNo": true, "/free/a/b": true,
		"/crad": false, "/card/card_no": false, "/cards/cardNo": false, "/card/cardNo/a": false,
	} {
		app, file := setup(t, `tools: [{name: pay, data: {request: {`+pointer+`: encrypt}}}]`)
		app.Tools[0].InputSchema = []byte(request)
		if _, err := app.AddTools(file, Server{}); valid != (err == nil) {
			t.Errorf("%s: %v", pointer, err)
		}
	}
}

func TestEntryDiffersOnlyByItsPrintedSignature(t *testing.T) {
	t.Parallel()
	for schema, want := range map[string]struct{ differs, known bool }{
		`{"$comment": "leasehold-signature:new", "maxProperties": 3}`: {false, true},
		`{"$comment": "leasehold-signature:old"}`:                     {true, true},
		`{"$comment": "by hand"}`:                                     {false, false},
	} {
		app, file := setup(t, `tools: [{name: ship, input_schema: `+schema+`}]`)
		app.Tools = []Tool{{Name: "ship", InputSchema: []byte(`{"$comment": "leasehold-signature:new"}`)}}
		if differs, known := app.Tools[0].EntryDiffers([]byte(schema)); differs != want.differs || known != want.known {
			t.Errorf("%s: differs %t, known %t", schema, differs, known)
		}
		if _, err := app.AddTools(file, Server{}); err != nil {
			t.Fatal(err)
		}
		if warnings := app.Warnings(file); (warnings != nil) != want.differs {
			t.Errorf("%s: warnings %q", schema, warnings)
		}
	}
}
