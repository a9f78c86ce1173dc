package cli

import (
	"errors"
	"fmt"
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

// acceptDays wraps every duration flag of cmd and its subcommands in a durationFlag.
func acceptDays(cmd *cobra.Command) {
	cmd.LocalFlags().VisitAll(func(f *pflag.Flag) {
		if f.Value.Type() == "duration" {
			f.Value = durationFlag{f.Value}
		}
	})
	for _, sub := range cmd.Commands() {
		acceptDays(sub)
	}
}
