package cli

import (
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/leasehold/leasehold/pkg/protocol"
)

// flagError names the flag that corresponds to an invalid field. Other errors are unchanged.
func flagError(err error) error {
	if field, ok := errors.AsType[*protocol.FieldError](err); ok && field.Field != "" {
		return usageError{fmt.Errorf("--%s %w", strings.ReplaceAll(field.Field, "_", "-"), field.Err)}
	}
	return err
}

// durationFlag is a duration flag that also accepts days, as files and the API do.
type durationFlag struct{ pflag.Value }

func (f durationFlag) Set(text string) error {
	d, err := protocol.ParseDuration(text)
	if err != nil {
		return err
	}
	return f.Value.Set(d.String())
}

// String omits zero units. pflag prints no default for "0".
func (f durationFlag) String() string {
	text := f.Value.String()
	switch {
	case text == "0s":
		return "0"
	case strings.HasSuffix(text, "h0m0s"):
		return strings.TrimSuffix(text, "0m0s")
	case strings.HasSuffix(text, "m0s"):
		return strings.TrimSuffix(text, "0s")
	}
	return text
}

// acceptDays wraps every duration flag of cmd and its subcommands in a durationFlag.
func acceptDays(cmd *cobra.Command) {
	cmd.LocalFlags().VisitAll(func(f *pflag.Flag) {
		if f.Value.Type() == "duration" {
			f.Value = durationFlag{f.Value}
			f.DefValue = f.Value.String()
		}
	})
	for _, sub := range cmd.Commands() {
		acceptDays(sub)
	}
}

// choiceFlag is a flag with fixed choices. An empty value is the same as the zero value.
type choiceFlag struct {
	name    string
	choices []string
	get     func() string
	set     func(string)
}

func newChoice[T ~string](target *T, name string, choices ...T) *choiceFlag {
	return &choiceFlag{name, namesOf(choices), func() string { return string(*target) }, func(text string) { *target = T(text) }}
}

// addChoice adds a flag that accepts only one of choices, or an empty value. Help and completion list the choices. The
// default is the current value of target.
func addChoice[T ~string](flags *pflag.FlagSet, target *T, name, usage string, choices ...T) {
	f := newChoice(target, name, choices...)
	flags.Var(f, name, usage+": "+strings.Join(f.choices, ", "))
}

func (f *choiceFlag) String() string { return f.get() }
func (*choiceFlag) Type() string     { return "string" }

func (f *choiceFlag) Set(text string) error {
	if text != "" && !slices.Contains(f.choices, text) {
		return usageError{fmt.Errorf("--%s must be one of %s; got %q", f.name, strings.Join(f.choices, ", "), text)}
	}
	f.set(text)
	return nil
}
