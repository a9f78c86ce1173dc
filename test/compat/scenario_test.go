//go:build compat

package compat_test

import (
	"fmt"
	"regexp"
	"strings"
	"testing"

	"go.yaml.in/yaml/v3"

	"github.com/leasehold/leasehold/internal/testutil/modeltest"
)

// A scenario is some work that one release starts and a later one finishes. The scenarios of a file share a database.
//
// In its scripts and expectations, <TASK> stands for the id of a task's first run, and <TASK:STEP> for an operation of that run.
type scenario struct {
	Name string
	// Tools and Models are entries of the configuration. They may name the addresses $SERVICE and $MODEL.
	Tools, Models []map[string]any
	// Python has the workflows of shop/travel.py to serve, and the entries of its tools.
	Python *pythonSettings
	// Replies has the model's replies to each prompt, one for each turn. In later turns it replies "Done".
	Replies map[string][]reply

	// The release runs each Before with all roles running, and then each Offline with none. The working tree runs each After
	// with all roles running. A script has one step on each line; see [site.do].
	Before, Offline, After string

	// Outcomes has the final status of tasks, with the result if that matters.
	Outcomes map[string]string
	// Effects has the intent of each effect, before and after the upgrade. Order has sequences of some of them.
	Effects []string
	Order   [][]string
}

// reply is a model's reply. Each call is a tool's name and an intent, or its JSON arguments.
type reply struct {
	Text, Reasoning string
	Calls           [][2]string
	// Status makes the server refuse the request.
	Status int
}

func readScenarios(t *testing.T, file string) (scenarios []scenario) {
	t.Helper()
	decoder := yaml.NewDecoder(strings.NewReader(readFile(t, file)))
	decoder.KnownFields(true)
	check(t, decoder.Decode(&scenarios))
	return scenarios
}

// startModel starts a model server with the replies of all scenarios.
func startModel(t *testing.T, scenarios []scenario) *modeltest.Server {
	t.Helper()
	server := modeltest.Start(func(r modeltest.Request) modeltest.Reply {
		for _, s := range scenarios {
			if replies := s.Replies[r.Prompt()]; r.Turn() <= len(replies) {
				return replies[r.Turn()-1].inTurn(r.Turn())
			}
		}
		return modeltest.Reply{Text: "Done"}
	})
	t.Cleanup(server.Close)
	return server
}

func (r reply) inTurn(turn int) modeltest.Reply {
	if r.Status != 0 {
		return modeltest.Reply{Status: r.Status, Body: `{"error": {"message": "no"}}`}
	}
	scripted := modeltest.Reply{Text: r.Text, Reasoning: r.Reasoning}
	for i, c := range r.Calls {
		call := modeltest.Call(c[0], c[1])
		if !strings.HasPrefix(c[1], "{") {
			call.Function.Arguments = fmt.Sprintf(`{"task":%q}`, c[1])
		}
		call.ID = fmt.Sprintf("call_%d_%d", turn, i+1)
		scripted.Calls = append(scripted.Calls, call)
	}
	return scripted
}

var (
	reference = regexp.MustCompile(`<([a-z][a-z0-9-]*)(?::([\w.-]+))?>`)
	// word matches a word of a step. Backquotes keep spaces in one.
	word = regexp.MustCompile("`([^`]*)`|(\\S+)")
)

// resolve replaces the references to runs and operations.
func (s *site) resolve(text string) string {
	s.t.Helper()
	return reference.ReplaceAllStringFunc(text, func(match string) string {
		parts := reference.FindStringSubmatch(match)
		run, ok := s.runs[parts[1]]
		if !ok {
			s.t.Fatalf("no step has created the task in %s", match)
		}
		if parts[2] == "" {
			return run
		}
		return fmt.Sprintf("default/%s/%s/1", run, parts[2])
	})
}

// play runs a script. An indented line continues a step, and a line that starts with # is a comment.
func (s *site) play(name, script string) {
	s.t.Helper()
	for line := range strings.Lines(strings.ReplaceAll(script, "\n  ", " ")) {
		if strings.HasPrefix(line, "#") {
			continue
		}
		s.step = name + ": " + strings.TrimSpace(line)
		var words []string
		for _, match := range word.FindAllStringSubmatch(s.resolve(line), -1) {
			words = append(words, match[1]+match[2])
		}
		s.do(words[0], words[1:])
	}
	s.step = ""
}
