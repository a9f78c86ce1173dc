package cli

import (
	"errors"
	"fmt"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/leasehold/leasehold/internal/text/textfmt"
)

// synonyms are the names that other programs use for a command. They are suggested, not accepted.
var synonyms = map[string][]string{
	"list":   {"ls", "ps"},
	"show":   {"get", "describe", "inspect", "view"},
	"create": {"add", "new", "submit", "start"},
	"cancel": {"kill", "stop", "terminate"},
	"delete": {"rm", "remove"},
	"watch":  {"follow", "tail", "logs"},
}

// addSuggestions makes cobra suggest commands for misspellings and synonyms.
func addSuggestions(root *cobra.Command) {
	each(root, func(cmd *cobra.Command, _ string) {
		cmd.SuggestFor, cmd.SuggestionsMinimumDistance = synonyms[cmd.Name()], 2
	})
}

// unknownCommand reports that cmd has no subcommand with that name.
func unknownCommand(cmd *cobra.Command, name string) error {
	hint := "see --help"
	if similar := cmd.SuggestionsFor(name); len(similar) > 0 && name != "" {
		hint = "did you mean " + strings.Join(unique(similar), " or ") + "?"
	}
	return usageError{fmt.Errorf("unknown command or argument %q for %q (%s)", name, cmd.CommandPath(), hint)}
}

// explainFlagError turns an error of the flag parser into a usage error.
func explainFlagError(cmd *cobra.Command, err error) error {
	// In "runs list --all", the flag is unknown only because the command is.
	if args := cmd.Flags().Args(); cmd.HasSubCommands() && len(args) > 0 {
		return noArgs(cmd, args)
	}
	if refused, ok := errors.AsType[usageError](err); ok {
		return refused
	}
	if unknown, ok := errors.AsType[*pflag.NotExistError](err); ok && unknown.GetSpecifiedShortnames() == "" {
		var names []string
		cmd.Flags().VisitAll(func(f *pflag.Flag) { names = append(names, f.Name) })
		if name := textfmt.Nearest(unknown.GetSpecifiedName(), names); name != "" {
			err = fmt.Errorf("%w (did you mean --%s?)", err, name)
		}
	}
	return usageError{err}
}
