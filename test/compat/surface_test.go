//go:build compat

package compat_test

import (
	"encoding/json"
	"io/fs"
	"os"
	"path"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/getkin/kin-openapi/openapi3"
)

// apidiff also reports a method that was added to an interface which users can implement.
func TestGoAPIIsCompatible(t *testing.T) {
	t.Parallel()
	apidiff := goTool(t, "apidiff")
	export := func(t *testing.T, r *tree) string {
		file := filepath.Join(t.TempDir(), r.name)
		output(t, r.Root, apidiff, "-m", "-w", file, "github.com/leasehold/leasehold")
		return file
	}
	now := export(t, current)
	// These field types were internal in 9f4eb95, so its programs cannot name them. What such programs
	// can do with the fields is in testdata/format1/fields.go, which all versions compile.
	published := regexp.MustCompile(`changed from \S+/internal/(listing\.(Config|Next)|tracing\.Tracer) to \S+/pkg/(tools/paging|tracing)\.`)
	// These were commands or held only tests, so they had no names that a program could use.
	empty := regexp.MustCompile(`^- package \S+/test/(agent|architecture|conformance|failover|fieldcases|install|load|mcp|model|mutants|` +
		`observability|replay|tools|verdict|vulncheck): removed`)
	forEachRelease(t, func(t *testing.T, release *tree) {
		for change := range strings.Lines(output(t, current.Root, apidiff, "-m", "-incompatible", export(t, release), now)) {
			if onlyMovesLocalPG(change) {
				continue
			}
			if !strings.HasPrefix(change, "- ./migrations.Protocol: value changed") && !published.MatchString(change) && !empty.MatchString(change) {
				t.Error(change)
			}
		}
	})
}

// onlyMovesLocalPG reports whether a signature in test/lab/labtest differs only in the path of the internal
// package localpg, which no program outside this module can import.
func onlyMovesLocalPG(change string) bool {
	m := regexp.MustCompile(`^- \./test/lab/labtest\.\S+: changed from (.*) to (.*)`).FindStringSubmatch(change)
	return m != nil && strings.ReplaceAll(m[1], "/internal/localpg.", "/internal/db/localpg.") == m[2]
}

// addedEnumValues has a line of oasdiff's report for each new value in a response that docs/operations/older-releases.md
// announces. The API's reference tells clients to accept such values.
const addedEnumValues = "GET /api/v1/gate added the new `platform` enum value to the `durability` response property for the response status `200`\n"

func TestOpenAPIDocumentIsCompatible(t *testing.T) {
	t.Parallel()
	oasdiff := goTool(t, "oasdiff")
	forEachReleaseSince(t, 2, func(t *testing.T, release *tree) {
		s := newSite(t, release, "")
		released := s.old.startConsole().openAPI()
		s.new.migrate()
		now := s.new.startConsole().openAPI()
		before, after := s.old.File(allowNewMembers(t, released, now)), s.new.File(now)
		output(t, current.Root, oasdiff, "breaking", "--fail-on", "WARN", "--allow-external-refs=false", "--err-ignore", s.new.File(addedEnumValues), before, after)
	})
}

// allowNewMembers corrects a released OpenAPI document. Up to 0.8 it forbids unknown members in responses, although
// docs/operations/upgrading.md says that they may gain some. The schemas that still forbid them are left alone.
func allowNewMembers(t *testing.T, released, now string) string {
	t.Helper()
	var before, after openapi3.T
	check(t, json.Unmarshal([]byte(released), &before))
	check(t, json.Unmarshal([]byte(now), &after))
	for name, schema := range before.Components.Schemas {
		if kept := after.Components.Schemas[name]; kept != nil && kept.Value.AdditionalProperties.Has == nil {
			schema.Value.AdditionalProperties.Has = nil
		}
	}
	corrected, err := json.Marshal(&before)
	check(t, err)
	return string(corrected)
}

func TestReleasedNamesStillExist(t *testing.T) {
	t.Parallel()
	forEachReleaseSince(t, 2, testReleasedNamesStillExist)
}

func testReleasedNamesStillExist(t *testing.T, release *tree) {
	for kind, list := range map[string]func(*testing.T, *tree) []string{
		"commands and flags": commandLine, "tool settings": toolSettings, "metrics": documentedMetrics,
		"config keys": func(t *testing.T, p *tree) []string { return configKeys(t, p, release) },
	} {
		t.Run(kind, func(t *testing.T) {
			t.Parallel()
			checkKept(t, list(t, release), list(t, current))
		})
	}
}

// checkKept reports each name that the release has and the working tree lacks.
func checkKept(t *testing.T, before, now []string) {
	t.Helper()
	if len(before) == 0 {
		t.Fatal("found nothing to compare in the release")
	}
	for _, name := range before {
		if !slices.Contains(now, name) {
			t.Errorf("removed or changed: %s", name)
		}
	}
}

// matches returns the first group of every match.
func matches(pattern, text string) (list []string) {
	for _, m := range regexp.MustCompile(pattern).FindAllStringSubmatch(text, -1) {
		list = append(list, m[1])
	}
	return list
}

// commandLine lists the commands, aliases, shorthands and typed flags of all programs.
func commandLine(t *testing.T, p *tree) (names []string) {
	t.Helper()
	dir := t.TempDir()
	var walk func(command ...string)
	walk = func(command ...string) {
		help := p.Run(t, dir, nil, command[0], slices.Concat(command[1:], []string{"--help"})...).Must(t)
		section := func(title string) string {
			return strings.Join(matches(`(?m)^`+title+`:\n((?: .*\n)+)`, help), "")
		}
		flags := section("(?:Global )?Flags")
		for _, name := range slices.Concat(matches(`([\w-]+)`, section("Aliases")),
			matches(`(?m)^  (-\w, --[\w-]+)`, flags), matches(`(?m)^ +(?:-\w, )?(--[\w-]+(?: \w+)?)`, flags)) {
			names = append(names, strings.Join(command, " ")+": "+name)
		}
		for _, sub := range matches(`(?m)^  (\S+)`, section(`\w+ Commands`)) {
			walk(append(slices.Clone(command), sub)...)
		}
	}
	for _, program := range []string{"leasehold", "worker", "dispatcher", "reconciler"} {
		walk(program)
	}
	return names
}

// configKeys lists keys with their environment variables. Both programs read the released example.
func configKeys(t *testing.T, p, release *tree) (names []string) {
	t.Helper()
	var printed struct{ Settings []struct{ Key, Env string } }
	out := p.Run(t, release.Root, nil, "leasehold", "config", "print", "-o", "json", "--config", "config.example.yaml").Must(t)
	check(t, json.Unmarshal([]byte(out), &printed))
	for _, s := range printed.Settings {
		names = append(names, s.Key+" "+s.Env)
	}
	return names
}

// sharedSettings maps the use of a shared settings type to the file that defines its keys.
var sharedSettings = map[string]string{
	"type Promise tools.CapabilityConfig": "pkg/tools/capabilities.go",
	"paging.Config":                       "pkg/tools/paging/paging.go",
}

// toolSettings lists the keys below `tools`. They exist only as struct tags, which neither
// `config print` nor apidiff shows.
func toolSettings(t *testing.T, p *tree) (names []string) {
	t.Helper()
	for _, root := range []string{"pkg/tools", "internal/config"} {
		check(t, fs.WalkDir(os.DirFS(p.Root), root, func(name string, _ fs.DirEntry, err error) error {
			if strings.HasSuffix(name, ".go") && !strings.HasSuffix(name, "_test.go") {
				source := readFile(t, p.Root, name)
				for use, definition := range sharedSettings {
					if strings.Contains(source, use) {
						source += readFile(t, p.Root, definition)
					}
				}
				for _, key := range matches(`(?:mapstructure|yaml):"(\w+)`, source) {
					names = append(names, path.Dir(name)+": "+key)
				}
			}
			return err
		}))
	}
	return names
}

// documentedMetrics lists metric names and labels from the reference, which test/e2e/observability
// generates from the code. A scrape lacks the metrics that have no sample yet.
func documentedMetrics(t *testing.T, p *tree) (names []string) {
	t.Helper()
	_, reference, _ := strings.Cut(readFile(t, p.Root, "docs/reference/metrics.md"), "<!-- generated")
	reference, _, _ = strings.Cut(reference, "<!-- end")
	for _, metric := range matches("(?m)^\\| `(.*?)` ", reference) {
		name, labels, _ := strings.Cut(metric, "{")
		names = append(names, name)
		for _, label := range matches(`(\w+)`, labels) {
			names = append(names, name+"{"+label+"}")
		}
	}
	return names
}
