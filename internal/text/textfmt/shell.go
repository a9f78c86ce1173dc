package textfmt

import (
	"cmp"
	"regexp"
	"strings"

	"github.com/leasehold/leasehold/pkg/protocol"
)

// ShellQuote returns s as one quoted word.
func ShellQuote(s string) string { return "'" + strings.ReplaceAll(s, "'", `'\''`) + "'" }

var plainWord = regexp.MustCompile(`^[\w./:-]+$`)

// ShellWord quotes s only if that is needed.
func ShellWord(s string) string {
	if plainWord.MatchString(s) {
		return s
	}
	return ShellQuote(s)
}

// RetryCommand has the arguments of "leasehold task retry".
type RetryCommand struct {
	Task                              protocol.TaskID
	Fresh, RepeatEffects, KeepSignals bool
	// Steps is nil if the operator has made no choice.
	Steps  *[]protocol.StepID
	Reason string
}

// String returns the command. It always has a reason, which a server requires.
func (r RetryCommand) String() string {
	words := []string{"leasehold task retry", ShellWord(string(r.Task))}
	add := func(given bool, flag string) {
		if given {
			words = append(words, flag)
		}
	}
	add(r.Fresh, "--fresh")
	add(r.RepeatEffects, "--repeat-effects")
	add(r.KeepSignals, "--keep-signals")
	if r.Steps != nil {
		add(len(*r.Steps) == 0, "--step=")
		for _, step := range *r.Steps {
			words = append(words, "--step", ShellWord(string(step)))
		}
	}
	words = append(words, "--reason", ShellWord(cmp.Or(r.Reason, "retry")))
	return strings.Join(words, " ")
}
