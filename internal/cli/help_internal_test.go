package cli

import (
	"io"
	"regexp"
	"strings"
	"testing"

	"github.com/spf13/cobra"

	"github.com/leasehold/leasehold/pkg/runner"
)

func leaves(t *testing.T) map[string]*cobra.Command {
	t.Helper()
	e := &env{Streams: Streams{Out: io.Discard, Err: io.Discard}, program: runner.Builtins()}
	root := e.root()
	list := map[string]*cobra.Command{}
	each(root, func(cmd *cobra.Command, path string) {
		if !cmd.HasSubCommands() && path != "help" {
			list[path] = cmd
		}
	})
	return list
}

var exampleFlag = regexp.MustCompile(`\s--?([a-z][a-z0-9-]*)`)

// Each example must invoke its own command, with flags that exist.
func TestEveryCommandHasValidExample(t *testing.T) {
	t.Parallel()
	for path, cmd := range leaves(t) {
		typed := 0
		for line := range strings.Lines(strings.ReplaceAll(cmd.Example, "\\\n", " ")) {
			_, line, found := strings.Cut(line, "leasehold "+path)
			if !found {
				continue
			}
			typed++
			line, _, _ = strings.Cut(line, "|")
			for _, m := range exampleFlag.FindAllStringSubmatch(line, -1) {
				name := m[1]
				if cmd.Flags().Lookup(name) == nil && cmd.InheritedFlags().Lookup(name) == nil &&
					cmd.Flags().ShorthandLookup(name[:1]) == nil && cmd.InheritedFlags().ShorthandLookup(name[:1]) == nil && !cmd.DisableFlagParsing {
					t.Errorf("%s: its example has a flag %q that it has not", path, name)
				}
			}
		}
		if typed == 0 {
			t.Errorf("%s has no example of itself", path)
		}
	}
}

func TestHelpShowsOneDefaultPerFlag(t *testing.T) {
	t.Parallel()
	for path, cmd := range leaves(t) {
		for line := range strings.Lines(cmd.LocalFlags().FlagUsages()) {
			if strings.Count(line, "(default") > 1 || strings.Contains(line, "(default 0") || strings.Contains(line, "m0s)") {
				t.Errorf("%s: %s", path, line)
			}
		}
	}
}

func TestRootHelpGroupsItsCommands(t *testing.T) {
	t.Parallel()
	help := func(args ...string) string {
		var out strings.Builder
		if code := Main(t.Context(), args, Streams{Out: &out, Err: &out}, runner.Builtins()); code != 0 {
			t.Fatalf("exit code %d: %s", code, &out)
		}
		return out.String()
	}
	root := help("--help")
	if !regexp.MustCompile(`(?s)^Leasehold runs .*Start here, with a local database:\n  go run .*Server Commands:\n  dev .*Exit codes:`).MatchString(root) {
		t.Errorf("a part is missing or out of order:\n%s", root)
	}
	if !regexp.MustCompile(`Additional Commands:\n  completion .*\n  help .*\n  version .*\n\n`).MatchString(root) {
		t.Errorf("a command has no group in arrangeHelp:\n%s", root)
	}
	if task := help("task", "--help"); strings.Contains(task, connectionHelp) {
		t.Errorf("a subcommand repeats the end of the root's help:\n%s", task)
	}
}
