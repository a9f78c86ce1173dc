package config

import (
	"cmp"
	"encoding/json"
	"maps"
	"reflect"
	"regexp"
	"slices"
	"strings"
	"testing"

	"go.yaml.in/yaml/v3"

	"github.com/leasehold/leasehold/internal/testutil/doctest"
	"github.com/leasehold/leasehold/pkg/tools"
	"github.com/leasehold/leasehold/pkg/tools/exectool"
	"github.com/leasehold/leasehold/pkg/tools/httptool"
	"github.com/leasehold/leasehold/pkg/tools/mcptool"
	"github.com/leasehold/leasehold/pkg/tools/sqltool"
)

const referenceFolder = "../../docs/reference/"

// settingsSection is a part of the reference that has an entry for each key of a struct.
type settingsSection struct {
	page, heading string
	settings      reflect.Type
	// tool is the smallest valid entry. An example is added to it, or to its config.
	tool string
	// related has the other pages that may describe nested keys.
	related []string
}

func settingsSections() []settingsSection {
	const http = "{name: a, kind: http, config: {url: 'https://service.example/'}}"
	related := []string{"tool-settings.md", "tool-calls.md", "tools/http*.md"}
	return []settingsSection{
		{"tool-settings.md", "Entry", reflect.TypeFor[Tool](), http, nil},
		{"tool-settings.md", "Capabilities", reflect.TypeFor[tools.CapabilityConfig](), http, nil},
		{"tools/http.md", "Settings", reflect.TypeFor[httptool.Config](), http, related},
		{"tools/mcp.md", "Settings", reflect.TypeFor[mcptool.Config](), "{name: a, kind: mcp, config: {server: {command: a}}}", related},
		{"tools/exec.md", "Settings", reflect.TypeFor[exectool.Config](), "{name: a, kind: exec, config: {command: [/bin/true]}}", related[:1]},
		{"tools/sql.md", "Settings", reflect.TypeFor[sqltool.Config](), "{name: a, kind: sql, config: {dsn: {value_env: A}, statement: SELECT}}", nil},
	}
}

// entries returns the text of each entry by key. One heading can name several keys.
func (s settingsSection) entries(t *testing.T) map[string]string {
	t.Helper()
	found := map[string]string{}
	for _, entry := range strings.Split(doctest.Section(t, referenceFolder+s.page, s.heading), "\n### ")[1:] {
		heading, text, _ := strings.Cut(entry, "\n")
		for key := range strings.SplitSeq(heading, ", ") {
			found[strings.Trim(key, "`")] = text
		}
	}
	return found
}

// yamlKeys returns the keys of a struct, and those of all structs below it.
func yamlKeys(typ reflect.Type) (own, nested []string) {
	for typ.Kind() == reflect.Pointer || typ.Kind() == reflect.Slice {
		typ = typ.Elem()
	}
	if typ.Kind() != reflect.Struct || typ == reflect.TypeFor[yaml.Node]() {
		return nil, nil
	}
	for f := range typ.Fields() {
		key, _, _ := strings.Cut(f.Tag.Get(tagName), ",")
		if !f.IsExported() || key == "-" {
			continue
		}
		if !f.Anonymous {
			own = append(own, cmp.Or(key, strings.ToLower(f.Name)))
		}
		children, deeper := yamlKeys(f.Type)
		nested = slices.Concat(nested, children, deeper)
	}
	return own, nested
}

func TestReferenceHasEntryForEachToolSetting(t *testing.T) {
	t.Parallel()
	for _, s := range settingsSections() {
		own, nested := yamlKeys(s.settings)
		slices.Sort(own)
		if listed := slices.Sorted(maps.Keys(s.entries(t))); !slices.Equal(listed, own) {
			t.Errorf("%s has entries for %v,\nand %v has %v", s.page, listed, s.settings, own)
		}
		var text strings.Builder
		for _, page := range append([]string{s.page}, s.related...) {
			text.WriteString(doctest.Read(t, referenceFolder+page))
		}
		for _, key := range nested {
			if !regexp.MustCompile("[`.{ ]" + key + "[`:]").MatchString(text.String()) {
				t.Errorf("%s does not describe the nested key %s", s.page, key)
			}
		}
	}
}

func TestToolSettingExamplesAndDefaultsAreRight(t *testing.T) {
	t.Parallel()
	for _, s := range settingsSections() {
		for key, text := range s.entries(t) {
			t.Run(s.page+"/"+key, func(t *testing.T) {
				t.Parallel()
				examples := doctest.Blocks(text, "yaml")
				// A default in backquotes is a value, which must change nothing. Any other is a description.
				stated := regexp.MustCompile("Required|Default: (?:`([^`]+)`)?").FindStringSubmatch(text)
				if len(examples) != 1 || stated == nil {
					t.Fatal("the entry needs one example, and `Default:` or `Required`")
				}
				s.load(t, examples[0])
				if stated[1] == "" {
					return
				}
				setting := key + ": " + stated[1]
				if s.heading == "Capabilities" {
					setting = "capabilities: {" + setting + "}"
				}
				if got, want := s.load(t, setting), s.load(t, "{}"); got != want {
					t.Errorf("%s is not the default:\n%s\nwithout it:\n%s", setting, got, want)
				}
			})
		}
	}
}

// load validates the section's tool with the keys of fragment, and returns the section's settings as JSON.
func (s settingsSection) load(t *testing.T, fragment string) string {
	t.Helper()
	must := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatalf("%v in\n%s", err, fragment)
		}
	}
	var entry, section map[string]yaml.Node
	must(yaml.Unmarshal([]byte(s.tool), &entry))
	if s.heading == "Entry" || strings.HasPrefix(fragment, "name: ") {
		must(yaml.Unmarshal([]byte(fragment), &entry))
	} else {
		node := entry["config"]
		must(node.Decode(&section))
		must(yaml.Unmarshal([]byte(fragment), &section))
		must(node.Encode(section))
		entry["config"] = node
	}
	text, err := yaml.Marshal(map[string][]map[string]yaml.Node{toolsKey: {entry}})
	must(err)
	c, err := Load(Options{File: write(t, string(text))})
	must(err)
	factories := []tools.Factory{httptool.Factory(), mcptool.Factory(), exectool.Factory(), sqltool.Factory()}
	capabilities, err := Promises(c, factories, tools.Deps{})
	must(err)
	settings, err := Settings(c.Tools[0], factories)
	must(err)
	switch s.heading {
	case "Entry":
		c.Tools[0].Config = nil // its nodes have line numbers
		settings = c.Tools[0]
	case "Capabilities":
		settings = capabilities
	}
	text, err = json.Marshal(settings)
	must(err)
	return string(text)
}
