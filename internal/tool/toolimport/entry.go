package toolimport

import (
	"bytes"
	"cmp"
	"errors"
	"fmt"
	"maps"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/getkin/kin-openapi/openapi3"
	"go.yaml.in/yaml/v3"

	"github.com/leasehold/leasehold/internal/text/document"
	"github.com/leasehold/leasehold/internal/tool/schemas"
	"github.com/leasehold/leasehold/pkg/tools/httptool"
)

// Options are the flags of the import command.
type Options struct {
	// Prefix begins the names of tools, and is part of the names of secrets. The default is the file's name.
	Prefix string
	// BaseURL replaces the document's server.
	BaseURL string
	// Preset and MaxRequest are the HTTP tool's settings. A preset needs both.
	Preset     string
	MaxRequest time.Duration
	// Retention is how long the service keeps a preset's key. Zero leaves it to the preset.
	Retention time.Duration
	// Warn, if set, receives each comment that needs the user's decision.
	Warn func(tool, warning string)
}

// location names a header or query parameter.
type location struct{ in, name string }

// presetKeys says where each preset that an import supports sends its idempotency key. The presets that are not listed
// also determine the URL or the body, which an import takes from the document.
func presetKeys() map[string]location {
	return map[string]location{
		"stripe":  {openapi3.ParameterInHeader, "Idempotency-Key"},
		"ietf":    {openapi3.ParameterInHeader, "Idempotency-Key"},
		"aws":     {openapi3.ParameterInQuery, "ClientToken"},
		"aip-155": {openapi3.ParameterInQuery, "request_id"},
	}
}

const maxToolName, maxPrefix = 100, 50

var notInName = regexp.MustCompile(`[^A-Za-z0-9._-]+`)

func identifier(s string, limit int) string {
	s = strings.Trim(notInName.ReplaceAllString(s, "_"), "._-")
	return s[:min(len(s), limit)]
}

func (o Options) validate() error {
	_, known := presetKeys()[o.Preset]
	switch {
	case o.Prefix != identifier(o.Prefix, maxPrefix):
		return fmt.Errorf("--prefix %q must be at most %d letters and digits, with dots, dashes or underscores between them", o.Prefix, maxPrefix)
	case o.Preset != "" && !known:
		return fmt.Errorf("--preset %q is not one of %s; add any other preset to the printed entry",
			o.Preset, strings.Join(slices.Sorted(maps.Keys(presetKeys())), ", "))
	case o.Preset != "" && o.MaxRequest == 0:
		return errors.New("--preset needs --max-request: how long the service may still execute a request after its caller stops waiting")
	case o.Preset == "" && o.Retention != 0:
		return errors.New("--retention needs --preset: it is how long the service keeps that preset's key")
	}
	return nil
}

// Import returns a tools section with an entry for each ID, or an error for each refused operation.
func (d *Document) Import(ids []string, o Options) ([]byte, error) {
	o.Prefix = cmp.Or(o.Prefix, identifier(strings.TrimSuffix(filepath.Base(d.root.file), filepath.Ext(d.root.file)), maxPrefix), "api")
	if o.Preset == httptool.PresetNone {
		o.Preset = ""
	}
	if err := o.validate(); err != nil {
		return nil, err
	}
	root := mapping()
	var refusals []error
	taken := map[string]bool{}
	for _, id := range ids {
		n, err := d.entry(id, o, taken)
		if err != nil {
			refusals = append(refusals, fmt.Errorf("operation %q: %w", id, err))
			continue
		}
		add(root, "tools", n)
	}
	if len(refusals) > 0 {
		return nil, errors.Join(refusals...)
	}
	var out bytes.Buffer
	enc := yaml.NewEncoder(&out)
	enc.SetIndent(2)
	if err := errors.Join(enc.Encode(root), enc.Close()); err != nil {
		return nil, fmt.Errorf("print tools: %w", err)
	}
	return out.Bytes(), nil
}

// entry is the conversion of one operation.
type entry struct {
	Operation
	Options

	spec *openapi3.T
	item *openapi3.PathItem
	op   *openapi3.Operation

	name      string
	refs      *resolver
	responses []response
	readOnly  bool

	config *yaml.Node
	input  *openapi3.Schema
	// reserved lists the parameters that the tool sets, so that a caller cannot.
	reserved []location
	notes    []string
}

func (e *entry) note(format string, args ...any) {
	e.notes = append(e.notes, fmt.Sprintf(format, args...))
}

func (e *entry) warn(warning string) {
	e.notes = append(e.notes, warning)
	if e.Warn != nil {
		e.Warn(e.name, warning)
	}
}

func (d *Document) entry(id string, o Options, taken map[string]bool) (*yaml.Node, error) {
	op, err := d.find(id)
	if err != nil {
		return nil, err
	}
	name := identifier(o.Prefix+"."+cmp.Or(identifier(id, maxToolName), op.route()), maxToolName)
	if taken[name] {
		return nil, fmt.Errorf("an earlier operation is also named %s: import this one with another --prefix", name)
	}
	taken[name] = true
	spec, err := d.parse(op, o.BaseURL == "")
	if err != nil {
		return nil, err
	}
	item := spec.Paths.Value(op.Path)
	e := &entry{
		Operation: op, Options: o, name: name, refs: d.refs, spec: spec, item: item, op: item.Operations()[op.Method],
		config: mapping("method", op.Method), input: closedObject(),
	}
	if e.op.Deprecated {
		e.note("The document marks this operation as deprecated.")
	}
	e.readOnly = e.isRead()
	e.readResponses(d.sources[op].operation)
	capabilities := e.capabilities()
	if err := e.request(); err != nil {
		return nil, err
	}
	e.accept()
	e.answers()
	set(e.config, "capabilities", capabilities)
	schema, notes, err := convertSchema(e.input, strings.HasPrefix(d.dialect, "3.0"))
	if err != nil {
		return nil, err
	}
	if err := e.verify(schema); err != nil {
		return nil, err
	}
	description := shorten(cmp.Or(e.op.Description, e.op.Summary, op.route()), toolTextLimit)
	n := mapping("name", name, "kind", httptool.Kind, "description", description)
	set(n, "config", e.config)
	set(n, "input_schema", schema)
	compact(n, 2, 0)
	e.config.Style = 0 // users add settings here
	if answers := member(e.config, "answers"); answers != nil {
		answers.Style = 0
	}
	n.HeadComment = comment(append(e.notes, notes...))
	return n, nil
}

// verify applies the checks that the entry meets when it is loaded.
func (e *entry) verify(schema *yaml.Node) error {
	factory := httptool.Factory()
	settings := factory.Config()
	if err := e.config.Decode(settings); err != nil {
		return err
	}
	capabilities, err := factory.Describe(settings)
	if err != nil {
		return err
	}
	if e.Preset != "" && !e.readOnly && capabilities.RetentionMS == 0 {
		e.warn("The key has no retention, so a lost response needs manual review. Set --retention to how long the service keeps a key.")
	}
	data, err := document.JSON(schema)
	if err == nil {
		_, err = schemas.Compile(data)
	}
	if err != nil {
		return fmt.Errorf("input_schema: %w", err)
	}
	return nil
}
