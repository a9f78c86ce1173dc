package textfmt

import (
	"cmp"
	"regexp"
	"strings"

	"github.com/leasehold/leasehold/pkg/protocol"
)

// Quote returns s as one quoted word.
func Quote(s string) string { return "'" + strings.ReplaceAll(s, "'", `'\''`) + "'" }

var plainWord = regexp.MustCompile(`^[\w./:-]+$`)

// Word quotes s only if that is needed.
func Word(s string) string {
	if plainWord.MatchString(s) {
		return s
	}
	return Quote(s)
}

// Retry has the arguments of "leasehold task retry".
type Retry struct {
	Task                              protocol.TaskID
	Fresh, RepeatEffects, KeepSignals bool
	// Steps is nil if the operator has made no choice.
	Steps  *[]protocol.StepID
	Reason string
}

// String returns the command. It always has a reason, which a server requires.
func (r Retry) String() string {
	words := []string{"leasehold task retry", Word(string(r.Task))}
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
			words = append(words, "--step", Word(string(step)))
		}
	}
	words = append(words, "--reason", Word(cmp.Or(r.Reason, "retry")))
	return strings.Join(words, " ")
}
