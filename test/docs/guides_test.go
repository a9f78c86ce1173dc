//go:build ci

package docs_test

import (
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/leasehold/leasehold/internal/testutil/doctest"
	"github.com/leasehold/leasehold/internal/testutil/wiretest"
)

// scenarios has a script for each guide whose commands need a prepared state. See testdata/scenario.sh.
const scenarios = "testdata/guides/"

func TestGuideCommandsDoWhatTheGuidesSay(t *testing.T) {
	t.Parallel()
	files, err := os.ReadDir(scenarios)
	if err != nil {
		t.Fatal(err)
	}
	environ := startGuideSite(t)
	// The scenarios run one at a time, because they pause tools, route queues and select runs by filter.
	for _, file := range files {
		name := strings.TrimSuffix(file.Name(), ".sh")
		t.Run(name, func(t *testing.T) {
			page := doctest.Read(t, "../../docs/guides/"+name+".md")
			if name == "failures" {
				page += doctest.Read(t, "../../docs/reference/retries.md")
			}
			var text strings.Builder
			for i, command := range shellCommands(page) {
				fmt.Fprintf(&text, "```sh file=command-%d\n%s```\n", i+1, command)
			}
			for _, language := range []string{"yaml", "text"} {
				for i, block := range doctest.Blocks(page, language) {
					fmt.Fprintf(&text, "```text file=%s-%d\n%s```\n", language, i+1, block)
				}
			}
			fmt.Fprintf(&text, "```sh\n%sall_commands_ran\n```\n", doctest.Read(t, "testdata/scenario.sh", scenarios+file.Name()))
			doctest.Run(t, text.String(), slices.Concat(environ, []string{"CONSOLE=" + wiretest.ReserveAddress(t), "GUIDE=" + name}))
		})
	}
}

// shellCommands returns the commands of a page's shell blocks. An indented line continues a command.
func shellCommands(page string) []string {
	return regexp.MustCompile(`(?m)^.+\n(?: .*\n)*`).FindAllString(strings.Join(doctest.Blocks(page, "sh"), ""), -1)
}

func TestEveryShellBlockOfTheGuidesHasATest(t *testing.T) {
	t.Parallel()
	// These pages have their own test instead of a scenario.
	tested := map[string]struct {
		file, test string
		// section is the only one whose first block the test runs. If it is empty, the test runs the whole page.
		section string
	}{
		"README":             {"readme_test.go", "TestReadmeMakeTargetsRunAsWritten", ""},
		"applications":       {"applications_test.go", "TestApplicationGuideRunsAsWritten", ""},
		"callbacks":          {"../../internal/tool/callbacks/*_test.go", "TestDocumentedShellExampleSendsAValidCallback", "Send a callback"},
		"connect-your-api":   {"quickstart_test.go", "TestConnectYourAPIRunsAsWritten", ""},
		"frameworks":         {"frameworks_test.go", "TestFrameworkGuideRunsAsWritten", ""},
		"frameworks-python":  {"../python/*_test.go", "TestFrameworkGuide", ""},
		"python":             {"python_test.go", "TestPythonGuideRunsAsWritten", ""},
		"writing-an-adapter": {"adapter_test.go", "TestAdapterGuideRunsAsWritten", ""},
	}
	pages, err := filepath.Glob("../../docs/guides/*.md")
	if len(pages) == 0 {
		t.Fatalf("found no guides: %v", err)
	}
	for _, page := range append(pages, readme) {
		name := strings.TrimSuffix(filepath.Base(page), ".md")
		text := doctest.Read(t, page)
		checkFences(t, name, text)
		blocks := doctest.Blocks(text, "sh")
		if _, err := os.Stat(scenarios + name + ".sh"); err == nil || len(blocks) == 0 {
			continue
		}
		switch by, ok := tested[name]; {
		case !ok:
			t.Errorf("no test runs the commands of %s; write %s%[1]s.sh", name, scenarios)
		case !strings.Contains(doctest.Read(t, by.file), "func "+by.test+"("):
			t.Errorf("%s relies on %s, which is not in %s", name, by.test, by.file)
		case by.section != "" && (len(blocks) > 1 || !strings.Contains(doctest.Section(t, page, by.section), blocks[0])):
			t.Errorf("%s has other commands than the block in %q, which %s runs", name, by.section, by.test)
		}
	}
}

// checkFences reports blocks in which the tests would miss commands, such as indented ones or those marked bash.
func checkFences(t *testing.T, name, text string) {
	t.Helper()
	known := regexp.MustCompile("(?ms)^```(sh|(go|js|json|python|sql|text|yaml)( file=\\S+)?)\n.*?^```$")
	if other := regexp.MustCompile(".*(```|~~~).*\n.*").FindString(known.ReplaceAllString(text, "")); other != "" {
		t.Errorf("%s has an unknown kind of block; commands need an unindented sh block:\n%s", name, other)
	}
}
