package requests

import (
	"maps"
	"os"
	"reflect"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/leasehold/leasehold/internal/hosted/hosting"
	"github.com/leasehold/leasehold/internal/hosted/relay"
	"github.com/leasehold/leasehold/pkg/protocol"
)

func TestPythonTypesHaveTheSameMembers(t *testing.T) {
	t.Parallel()
	// A message is listed under its op, and any other type under the name of its Python class.
	want := map[string][]string{
		"Hello":        membersOf(Hello{}),
		"Welcome":      without(membersOf(Welcome{}), "refused"),
		"refuse":       {"op", "refused", "stalled"}, // the last is for the readiness probe
		"Header":       without(membersOf(header{}), "op", "id"),
		"ValueType":    membersOf(hosting.Type{}),
		"FieldHistory": membersOf(hosting.FieldHistory{}),
		"Misfit":       membersOf(hosting.MisfitError{}),
		"Mismatch":     without(membersOf(protocol.Mismatch{}), "recorded"),
		"Raised":       membersOf(raised{}),
		"StepFailure":  membersOf(stepError{}),
		"RetryPolicy":  membersOf(retryPolicy{}),
		"ListedTool":   membersOf(relay.Tool{}),
		"UndoCall":     membersOf(undo{}),
		"ModelOptions": membersOf(relay.Options{}),
		"ModelCall":    membersOf(modelCall{}),
	}
	for _, o := range []order{startOrder{}, replyOrder{}, executeOrder{}, stopOrder{}, reactOrder{}, validateOrder{}} {
		want[o.op()] = append(membersOf(o), "op")
	}
	for op, decode := range decoders {
		m, _ := decode([]byte(`{}`))
		want[op] = append(membersOf(m), "op")
		if _, ok := m.(request); ok {
			want[op] = without(want[op], want["Header"]...)
		}
	}
	got := pythonMembers(t)
	all := maps.Clone(want)
	maps.Copy(all, got)
	for name := range all {
		inGo := slices.Compact(slices.Sorted(slices.Values(want[name])))
		inPython := slices.Sorted(slices.Values(got[name]))
		if !slices.Equal(inGo, inPython) {
			t.Errorf("%s has the members %q in Go, and %q in Python", name, inGo, inPython)
		}
	}
}

// membersOf returns the JSON names of a struct's fields.
func membersOf[T any](value T) (names []string) {
	for _, field := range reflect.VisibleFields(reflect.Indirect(reflect.ValueOf(value)).Type()) {
		if name, _, _ := strings.Cut(field.Tag.Get("json"), ","); name != "" && name != "-" {
			names = append(names, name)
		}
	}
	return names
}

func without(names []string, omitted ...string) []string {
	return slices.DeleteFunc(names, func(name string) bool { return slices.Contains(omitted, name) })
}

// pythonMembers reads the public classes of wire.py as text, because these tests run without Python.
func pythonMembers(t *testing.T) map[string][]string {
	t.Helper()
	source, err := os.ReadFile("../../../clients/python/src/leasehold/_app/wire.py")
	if err != nil {
		t.Fatal(err)
	}
	classes := regexp.MustCompile(`(?m)^class (\w+)\((\w+)\):\n((?:    .*\n|\n)+)`)
	members := regexp.MustCompile(`(?m)^    (\w+): `)
	ops := regexp.MustCompile(`op: Literal\["(\w+)"\]`)
	byClass := map[string][]string{}
	listed := map[string][]string{}
	for _, class := range classes.FindAllStringSubmatch(string(source), -1) {
		name := class[1]
		body := class[3]
		names := slices.Clone(byClass[class[2]])
		for _, member := range members.FindAllStringSubmatch(body, -1) {
			names = append(names, member[1])
		}
		byClass[name] = names
		if op := ops.FindStringSubmatch(body); op != nil {
			listed[op[1]] = names
		} else if !strings.HasPrefix(name, "_") {
			listed[name] = names
		}
	}
	return listed
}

func TestOpIsFoundWithoutReadingTheValue(t *testing.T) {
	t.Parallel()
	if op := opOf([]byte(`{"op":"return","value":not JSON`)); op != "return" {
		t.Errorf("the op is %q", op)
	}
}
