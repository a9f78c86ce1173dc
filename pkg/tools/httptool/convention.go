package httptool

import (
	"bytes"
	"cmp"
	"encoding/json"
	"errors"
	"mime"
	"net/http"
	"slices"
	"strings"

	"github.com/leasehold/leasehold/pkg/tools"
	"github.com/leasehold/leasehold/pkg/tools/internal/verdict"
)

// convention is a built-in rule that the configuration syntax cannot express.
// Configured rules take precedence.
type convention func(response) verdict.Rule

func (s *spec) addConventions(cfg *Config) {
	if cfg.Preset == presetPython {
		s.addPythonConventions()
		return
	}
	p, _ := findPreset(cfg.Preset)
	s.denies = p.denies
	// Only a write is judged by the state of the resource in its response. For a read, a failed or unfinished resource
	// is a valid result.
	var states, last []convention
	if s.writes() && !p.storesBodies {
		last = []convention{errorInBody}
	}
	if s.writes() {
		states = slices.Concat(p.failures, []convention{provisioningState, multiStatus})
		if path, _, _ := strings.Cut(cfg.URL, "?"); s.call.method != http.MethodDelete && !strings.HasSuffix(path, "/cancel") {
			states = append(states, p.canceled...)
		}
	}
	s.call.conventions = slices.Concat(p.errorCodes, p.progress, []convention{asyncHeader}, states)
	if isStripeDelete(cfg) {
		s.call.conventions = append(s.call.conventions, stripeMissing)
	}
	if s.query != nil {
		s.query.conventions = slices.Concat(p.progress, states, last)
	}
	if s.poll != nil {
		s.call.conventions = append(s.call.conventions, doneFlag)
		s.poll.conventions = slices.Concat(p.progress, states)
		if !s.poll.readsBodies() {
			s.poll.conventions = slices.Concat(s.poll.conventions, []convention{doneFlag, monitorStatus}, last)
		}
	}
	s.call.conventions = append(s.call.conventions, last...)
}

// writes reports whether the tool's responses are judged as those of a write.
func (s *spec) writes() bool {
	return !s.caps.ReadOnly && s.call.method != http.MethodGet && s.call.method != http.MethodHead
}

// fieldReader reads several fields and keeps the first error. A body that is not
// JSON has no fields.
type fieldReader struct {
	body verdict.Body
	err  error
}

func (f *fieldReader) note(err error) {
	if f.err == nil && !errors.Is(err, verdict.ErrNotJSON) {
		f.err = err
	}
}

func (f *fieldReader) text(pointer string) string {
	text, err := f.body.Text(pointer)
	f.note(err)
	return text
}

// has reports whether a field is present and neither empty, false nor zero.
func (f *fieldReader) has(pointer string) bool {
	value, err := f.body.Lookup(pointer)
	f.note(err)
	return !verdict.Empty(value) && string(value) != "0"
}

// members returns the members of a JSON object, and nil for any other body.
func (f *fieldReader) members() map[string]json.RawMessage {
	value, err := f.body.Lookup("")
	f.note(err)
	var members map[string]json.RawMessage
	if len(value) > 0 && value[0] == '{' && json.Unmarshal(value, &members) != nil {
		f.note(verdict.OwnError("the JSON is malformed")) // the parser's error can quote the response
	}
	return members
}

// state returns a state field in lower case and without separators, or "" if the field is missing or empty. For a value that
// has no text, such as an object, it returns "?", which callers treat as an unrecognised state.
func (f *fieldReader) state(pointer string) string {
	text := f.text(pointer)
	if text == "" && f.has(pointer) {
		return "?"
	}
	return strings.ToLower(separators.Replace(text))
}

var separators = strings.NewReplacer("_", "", "-", "", " ", "")

// mentions reports whether the status can show an effect and the body contains one of names in quotes. Built-in rules use it
// to skip unrelated responses. The status then decides such a response, even if its body is oversized or malformed.
func mentions(x response, names ...string) bool {
	return showsEffect(x.Status) && slices.ContainsFunc(names, func(name string) bool { return bytes.Contains(x.Body, []byte(`"`+name+`"`)) })
}

func builtin(name string, applies bool, classify func(*fieldReader) tools.Kind) verdict.Rule {
	return verdict.Rule{Name: name, Eval: func(b verdict.Body) (tools.Kind, error) {
		if !applies {
			return "", nil
		}
		f := fieldReader{body: b}
		kind := classify(&f)
		return kind, f.err
	}}
}

// multiStatus withholds a verdict on 207, which can report that every part failed.
func multiStatus(x response) verdict.Rule {
	return builtin("the multi-status response", x.Status == http.StatusMultiStatus, func(*fieldReader) tools.Kind { return tools.Unknown })
}

// doneFlag reads the "done" field of a tool that is polled.
func doneFlag(x response) verdict.Rule {
	return builtin("the done field", showsEffect(x.Status), func(f *fieldReader) tools.Kind {
		switch done := f.text("/done"); {
		case done == "false":
			return tools.InProgress
		case done == "true" && f.has("/error"):
			return tools.Unknown
		}
		return ""
	})
}

// monitorStatus keeps a poll without rules from taking every 200 for success.
func monitorStatus(x response) verdict.Rule {
	return builtin("the job's state", showsEffect(x.Status), func(f *fieldReader) tools.Kind {
		status, state := f.state("/status"), f.state("/state")
		kind, recognised := jobState(cmp.Or(status, state))
		if other, ok := jobState(state); ok && kind == tools.Succeeded {
			kind = other // the status may describe the poll, not the job
		}
		switch {
		case !recognised, len(x.Body) > 0 && document(x) == nil && !isFile(x.Header):
			return tools.Unknown
		case kind != tools.Succeeded:
			return kind
		case f.has("/error"), f.text("/ok") == "false", f.text("/success") == "false",
			status == "" && state == "" && f.state("/done") != "" && f.state("/done") != "true":
			return tools.Unknown
		}
		return ""
	})
}

// jobState classifies a common state name. A failed job is unknown, because it can leave a part of its effect. An empty
// name means success, because a response without a state is taken to be the finished resource.
func jobState(name string) (kind tools.Kind, recognised bool) {
	switch name {
	case "", "succeeded", "success", "successful", "completed", "complete", "done", "finished", "ok":
		return tools.Succeeded, true
	case "accepted", "notstarted", "queued", "pending", "running", "inprogress", "processing", "creating", "updating", "deleting":
		return tools.InProgress, true
	case "failed", "failure", "error", "canceled", "cancelled", "aborted", "timedout":
		return tools.Unknown, true
	}
	return tools.Unknown, false
}

// isFile reports whether a response is a download, as opposed to a format in which
// services and gateways report a state.
func isFile(h http.Header) bool {
	mediaType, _, err := mime.ParseMediaType(h.Get("Content-Type"))
	return err == nil && !isJSON(h) && mediaType != "text/plain" && mediaType != "text/html" &&
		!strings.HasSuffix(mediaType, "/xml") && !strings.HasSuffix(mediaType, "+xml")
}
