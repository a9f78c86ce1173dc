// Package doctest reads and runs the examples of Markdown pages, and checks generated tables.
package doctest

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"go.yaml.in/yaml/v3"
)

// Read returns the concatenated pages that match the glob patterns.
func Read(t *testing.T, patterns ...string) string {
	t.Helper()
	var text []byte
	for _, pattern := range patterns {
		files, err := filepath.Glob(pattern)
		if len(files) == 0 {
			t.Fatalf("no page matches %s: %v", pattern, err)
		}
		for _, file := range files {
			raw, err := os.ReadFile(file)
			if err != nil {
				t.Fatal(err)
			}
			text = append(text, raw...)
		}
	}
	return string(text)
}

// Section returns the text below a level-2 heading.
func Section(t *testing.T, file, heading string) string {
	t.Helper()
	_, rest, ok := strings.Cut(Read(t, file), "\n## "+heading+"\n")
	if !ok {
		t.Fatalf("%s has no section %q", file, heading)
	}
	text, _, _ := strings.Cut(rest, "\n## ")
	return text
}

// Blocks returns the contents of text's fenced code blocks in a language.
func Blocks(text, language string) []string {
	blocks := strings.Split(text, "```"+language+"\n")[1:]
	for i, block := range blocks {
		blocks[i], _, _ = strings.Cut(block, "```")
	}
	return blocks
}

// Tool is an example tool. Config is its config section, as YAML.
type Tool struct{ Name, Config string }

// Tools returns the tools of a kind in text's YAML blocks. It fails if there are none.
func Tools(t *testing.T, text, kind string) []Tool {
	t.Helper()
	var found []Tool
	for _, block := range Blocks(text, "yaml") {
		var file struct {
			Tools []struct {
				Name, Kind string
				Config     yaml.Node
			}
		}
		if err := yaml.Unmarshal([]byte(block), &file); err != nil {
			t.Fatalf("%v in\n%s", err, block)
		}
		for _, tool := range file.Tools {
			config, err := yaml.Marshal(&tool.Config)
			if err != nil {
				t.Fatal(err)
			}
			if tool.Kind == kind {
				found = append(found, Tool{tool.Name, string(config)})
			}
		}
	}
	if len(found) == 0 {
		t.Fatalf("no example of kind %s", kind)
	}
	return found
}

// Generated checks that page has want between "<!-- name: command -->" and
// "<!-- /name -->". If update is set, it rewrites that part instead.
func Generated(t *testing.T, page, name, want string, update bool) {
	t.Helper()
	text := Read(t, page)
	_, rest, _ := strings.Cut(text, "<!-- "+name+": ")
	command, rest, _ := strings.Cut(rest, " -->\n")
	got, _, found := strings.Cut(rest, "<!-- /"+name+" -->")
	switch {
	case !found:
		t.Fatalf("%s has no %s markers", page, name)
	case got == want:
		return
	case !update:
		t.Fatalf("%s is out of date; run %s. Expected:\n%s", page, command, want)
	}
	if err := os.WriteFile(page, []byte(strings.TrimSuffix(text, rest)+want+rest[len(got):]), 0o600); err != nil {
		t.Fatal(err)
	}
}

// Golden checks that file consists of want. If update is set, it writes the file instead.
func Golden(t *testing.T, file, want string, update bool) {
	t.Helper()
	if update {
		if err := os.WriteFile(file, []byte(want), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	if Read(t, file) != want {
		t.Errorf("%s is out of date; run go test -run %s -update, and review the difference", file, t.Name())
	}
}
