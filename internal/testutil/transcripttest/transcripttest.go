// Package transcripttest generates the conversations with which a durable agent is compared with a plain one. A transcript is a
// scripted model that wants some calls made and makes slips as real models do, together with the service that gets the calls.
package transcripttest

import (
	"bytes"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"sync"

	"github.com/leasehold/leasehold/internal/testutil/modeltest"
)

// Answer is the model's last reply.
const Answer = "Everything is settled."

// Payment is the argument of the function "pay".
type Payment struct {
	Name  string `json:"name" jsonschema:"required"`
	Cents int    `json:"cents" jsonschema:"required"`
	Memo  string `json:"memo" jsonschema:"required"`
	Tip   int    `json:"tip,omitempty"`
}

// Resizing is the argument of the function "resize". A model calls it without arguments to restart everything.
type Resizing struct {
	Name string `json:"name,omitempty"`
	Size string `json:"size,omitempty" jsonschema:"enum=small,enum=large"`
}

// The schemas are for the SDKs that infer none.
const (
	PaymentSchema = `{"type":"object","required":["name","cents","memo"],"additionalProperties":false,"properties":{` +
		`"name":{"type":"string"},"cents":{"type":"integer"},"memo":{"type":"string"},"tip":{"type":"integer"}}}`
	ResizingSchema = `{"type":"object","additionalProperties":false,"properties":{"name":{"type":"string"},"size":{"type":"string","enum":["small","large"]}}}`
)

// slip spoils a call of function, by replacing old with text in its name and arguments.
type slip struct {
	name, function, old, text string
	// passes says that a durable agent needs no operator, even if the model never corrects the slip.
	passes bool
}

// restart is the name of the step that calls resize without arguments.
const restart = "restart"

// addsMember reports whether the slip has a member that the function lacks.
func (s slip) addsMember() bool { return s.name == "extra" || s.name == "misspelt amount" }

func slips() []slip {
	return []slip{
		{"null", "pay", "}", `,"tip":null}`, true},
		{"extra", "pay", "}", `,"why":"due"}`, false},
		{"empty", restart, "{}", "", true},
		{"null arguments", restart, "{}", "null", true},
		{"null choice", restart, "{}", `{"size":null}`, true},
		{"no text", "pay", `,"memo":"m"`, "", false},
		{"no amount", "pay", `,"cents":100`, "", false},
		{"null amount", "pay", ":100", ":null", false},
		{"misspelt amount", "pay", "cents", "cnets", false},
		{"type", "pay", ":100", `:"a hundred"`, false},
		{"choice", "resize", "large", "medium", false},
		{"function", "pay", "pay", "payment", false},
	}
}

// Count is the number of transcripts that has each slip, both once and repeated, among two series of calls.
const Count = 48

// step is a call that the model wants made. A wrapper skips one whose name begins with "skip", and the service rejects one
// whose name begins with "bad".
type step struct {
	name, function, arguments string
	slip                      slip
	// slips counts the replies that have had the slip. first is the request of the first.
	slips int
	first []byte
	// opaque is set if the arguments are in one string, so that the function finds a slip instead of the worker.
	opaque bool
}

func (s *step) mayFail() bool {
	return strings.HasPrefix(s.name, "bad") || strings.HasPrefix(s.name, "skip") || s.slips > 0 && (s.opaque || !s.slip.addsMember())
}

// Transcript serves one agent. Its methods may be called concurrently.
type Transcript struct {
	// Name describes the transcript.
	Name string
	// Stops says that the agent must stop after a failed write. Clear it for a plain agent.
	Stops bool

	// insists says that the model repeats its slip after it was told. Otherwise it repeats it only for the same request.
	insists bool
	width   int

	mu    sync.Mutex // guards the fields below
	steps []*step
	asked int
	// latest has the names in the latest reply. arrived has those of them that have reached the service.
	latest, arrived []string
	effects, faults []string
}

// Generate returns the same transcript for the same number.
func Generate(number int) *Transcript {
	r := rand.New(rand.NewPCG(uint64(number), 0))
	all := slips()
	spoil := all[number%len(all)]
	t := &Transcript{insists: number/len(all)%2 == 1, Stops: true, width: 2 + r.IntN(4)}
	t.Name = fmt.Sprintf("%d %s insists=%t", number, spoil.name, t.insists)
	for i := range 3 + r.IntN(3) {
		t.steps = append(t.steps, newStep([]string{"pay", "resize"}[r.IntN(2)], fmt.Sprint([]string{"good", "good", "good", "bad"}[r.IntN(4)], i)))
	}
	spoilt := newStep(spoil.function, "spoilt")
	spoilt.slip = spoil
	t.steps = slices.Insert(t.steps, r.IntN(len(t.steps)+1), spoilt)
	if number%23 == 0 { // rarely, because the next call waits for it in real time
		t.steps = slices.Insert(t.steps, 0, newStep("pay", "skipped"))
	}
	return t
}

func newStep(function, name string) *step {
	switch function {
	case restart:
		return &step{name: restart, function: "resize", arguments: `{}`}
	case "resize":
		return &step{name: name, function: function, arguments: fmt.Sprintf(`{"name":%q,"size":"large"}`, name)}
	}
	return &step{name: name, function: function, arguments: fmt.Sprintf(`{"name":%q,"cents":100,"memo":"m"}`, name)}
}

// MayNeedOperator reports whether the model insists on a slip that never passes. It gives that up after three replies.
func (t *Transcript) MayNeedOperator() bool {
	return t.insists && slices.ContainsFunc(t.steps, func(s *step) bool { return s.slip.name != "" && !s.slip.passes })
}

// InsistsOnExtraMember is MayNeedOperator for a Python agent, whose framework tells the model of any other slip.
func (t *Transcript) InsistsOnExtraMember() bool {
	return t.insists && slices.ContainsFunc(t.steps, func(s *step) bool { return s.slip.addsMember() })
}

// maxRequests ends a conversation that gets no further.
const maxRequests = 25

// Reply is the model. It asks for the first steps whose results it has not read.
func (t *Transcript) Reply(r modeltest.Request) (reply modeltest.Reply) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.asked++
	if bytes.Contains(r.Body, []byte("an earlier call of this reply")) && !slices.ContainsFunc(t.steps, (*step).mayFail) {
		t.faults = append(t.faults, "a call was withdrawn without a reason")
	}
	t.latest, t.arrived = nil, nil
	for _, s := range t.steps {
		if len(reply.Calls) == t.width || bytes.Contains(r.Body, []byte(settled(s.name))) {
			continue
		}
		call := t.write(s, r)
		call.ID = fmt.Sprint("call_", t.asked, "_", s.name)
		if bytes.Contains(r.Body, []byte(`"required":["__arg1"]`)) { // each function of LangChainGo takes one string
			call.Function.Arguments, s.opaque = fmt.Sprintf(`{"__arg1":%q}`, call.Function.Arguments), true
		}
		reply.Calls = append(reply.Calls, call)
		t.latest = append(t.latest, s.name)
	}
	switch {
	case reply.Calls == nil:
		return modeltest.Reply{Text: Answer}
	case t.asked > maxRequests:
		return modeltest.Reply{Text: "I give up."}
	}
	reply.ID = fmt.Sprint(t.asked)
	return reply
}

func (t *Transcript) write(s *step, r modeltest.Request) modeltest.ToolCall {
	if s.first == nil {
		s.first = r.Body
	}
	if s.slip.name == "" || !bytes.Equal(s.first, r.Body) && !t.insists || t.MayNeedOperator() && s.slips == 3 {
		return modeltest.Call(s.function, s.arguments)
	}
	s.slips++
	spoil := strings.NewReplacer(s.slip.old, s.slip.text).Replace
	if r.API == "anthropic" && !r.Stream && !strings.HasPrefix(spoil(s.arguments), "{") {
		return modeltest.Call(s.function, s.arguments) // that API's whole replies always have an object
	}
	return modeltest.Call(spoil(s.function), spoil(s.arguments))
}

func settled(name string) string { return "settled-" + name + "." }

// Skips returns the result that a wrapper of "pay" gives without a call, or "".
func Skips(p Payment) string {
	if strings.HasPrefix(p.Name, "skip") {
		return settled(p.Name)
	}
	return ""
}

// Pay is the service's function of that name. An error is a rejection.
func (t *Transcript) Pay(p Payment) (string, error) {
	return t.execute(p.Name, p.Cents == 100 && p.Memo != "" && p.Tip == 0)
}

// Resize is the service's function of that name. An error is a rejection.
func (t *Transcript) Resize(r Resizing) (string, error) {
	if r.Size == "medium" {
		return "", errors.New("there is no such size")
	}
	if r == (Resizing{}) {
		return t.execute(restart, true)
	}
	return t.execute(r.Name, r.Size == "large")
}

func (t *Transcript) execute(name string, asMeant bool) (string, error) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if !asMeant {
		t.faults = append(t.faults, name+" has other values than the model meant")
	}
	for _, earlier := range t.arrived {
		if slices.Index(t.latest, earlier) > slices.Index(t.latest, name) {
			t.faults = append(t.faults, earlier+" has overtaken "+name)
		}
		if t.Stops && strings.HasPrefix(earlier, "bad") {
			t.faults = append(t.faults, name+" has followed the rejected "+earlier)
		}
	}
	t.arrived = append(t.arrived, name)
	if strings.HasPrefix(name, "bad") {
		return "", errors.New(settled(name))
	}
	t.effects = append(t.effects, name)
	return settled(name), nil
}

// Faults says how the effects so far differ from the model's wishes. If answered is set, all of those must have been met.
func (t *Transcript) Faults(answered bool) []string {
	t.mu.Lock()
	defer t.mu.Unlock()
	faults := slices.Clone(t.faults)
	for _, s := range t.steps {
		count := len(slices.DeleteFunc(slices.Clone(t.effects), func(name string) bool { return name != s.name }))
		isDue := answered && !strings.HasPrefix(s.name, "bad") && !strings.HasPrefix(s.name, "skip")
		if count > 1 || count == 0 && isDue {
			faults = append(faults, fmt.Sprintf("%s has taken effect %d times", s.name, count))
		}
	}
	return faults
}
