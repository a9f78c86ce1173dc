// Package toolimport converts operations of an OpenAPI 3 document to HTTP tool entries.
//
// A generated entry is valid configuration as printed. An operation that a tool cannot send is refused. A YAML comment names each
// field or constraint that is left out. The package reads no URL, and no file outside the document's folder. No text of the
// document becomes a placeholder or the name of a secret.
//
// It trusts that GET and HEAD have no effect, and does not know whether a write is safe to repeat.
package toolimport

import (
	"cmp"
	"fmt"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"go.yaml.in/yaml/v3"

	"github.com/leasehold/leasehold/internal/text/document"
	"github.com/leasehold/leasehold/internal/text/textfmt"
)

// Document is an OpenAPI document. It is not safe for concurrent use.
type Document struct {
	// Operations are sorted by path and method.
	Operations []Operation
	// Unread names each path with operations that are not listed, and the cause.
	Unread []string

	root source
	// dialect is the version that the parser is given. The schemas of 3.2 are those of 3.1.
	dialect string
	refs    *resolver
	sources map[Operation]operationSource
}

type operationSource struct{ item, operation source }

// Operation is one method of one path.
type Operation struct {
	// ID is the operationId or, without one, text such as "POST /orders".
	ID      string `json:"id"`
	Method  string `json:"method"`
	Path    string `json:"path"`
	Summary string `json:"summary"`
}

func (o Operation) route() string { return o.Method + " " + o.Path }

var supportedVersion = regexp.MustCompile(`^3\.[012](\.|$)`)

// Load reads a YAML or JSON file and lists its operations. Each is validated only when it is imported.
func Load(file string) (*Document, error) {
	root, err := document.Load(file)
	if err != nil {
		return nil, err
	}
	d := &Document{
		Operations: []Operation{}, root: source{root, file}, dialect: "3.1.0", sources: map[Operation]operationSource{},
		refs: &resolver{folder: filepath.Dir(file), roots: map[string]*yaml.Node{file: root}},
	}
	switch version := member(root, "openapi"); {
	case member(root, "swagger") != nil:
		return nil, fmt.Errorf("%s is a Swagger 2.0 document: convert it to OpenAPI 3", file)
	case version == nil:
		return nil, fmt.Errorf("%s is not an OpenAPI document: it has no openapi field", file)
	case !supportedVersion.MatchString(version.Value):
		return nil, fmt.Errorf("%s: openapi is %q, not 3.0, 3.1 or 3.2", file, version.Value)
	case strings.HasPrefix(version.Value, "3.0"):
		d.dialect = "3.0.3"
	}
	for key, value := range d.root.members() {
		if key != "paths" {
			continue
		}
		paths, err := d.refs.resolve(value)
		if err != nil {
			return nil, fmt.Errorf("%s: paths: %w", file, err)
		}
		if paths.is(yaml.SequenceNode) || paths.text() != "" {
			return nil, fmt.Errorf("%s: paths must be a mapping", file)
		}
		for path, item := range paths.members() {
			if !strings.HasPrefix(path, "x-") {
				d.addPath(path, item)
			}
		}
	}
	slices.SortStableFunc(d.Operations, func(a, b Operation) int {
		return cmp.Or(cmp.Compare(a.Path, b.Path), cmp.Compare(a.Method, b.Method))
	})
	return d, nil
}

func (d *Document) addPath(path string, item source) {
	unread := func(cause string) { d.Unread = append(d.Unread, fmt.Sprintf("path %q: %s", path, cause)) }
	item, err := d.refs.resolve(item)
	if err != nil {
		unread(err.Error())
	}
	for key, value := range item.members() {
		switch key {
		case "query", "additionalOperations":
			unread(key + " is not supported")
		case "get", "head", "post", "put", "patch", "delete", "options", "trace", "connect":
			target, err := d.refs.resolve(value)
			if err != nil {
				unread(err.Error())
				continue
			}
			if !target.is(yaml.MappingNode) {
				unread(key + " is not a mapping")
				continue
			}
			op := Operation{Method: strings.ToUpper(key), Path: path}
			op.ID = cmp.Or(target.get("operationId").text(), op.route())
			op.Summary = shorten(cmp.Or(target.get("summary").text(), target.get("description").text()), fieldTextLimit)
			d.Operations = append(d.Operations, op)
			d.sources[op] = operationSource{item, target}
		}
	}
}

// unresolvedKey is the extension that replaces a $ref without a target. Its value is the error message. The import does not fail
// at once, because the $ref may be in a part that the tool does not need, such as a field that is left out.
const unresolvedKey = "x-leasehold-unresolved"

func unresolved(extensions map[string]any) error {
	if cause, ok := extensions[unresolvedKey]; ok {
		return fmt.Errorf("%s", cause)
	}
	return nil
}

// find returns the operation with an ID, or with a method and path.
func (d *Document) find(id string) (Operation, error) {
	var found []Operation
	var all, similar []string
	for _, op := range d.Operations {
		if op.ID == id || op.route() == id {
			found = append(found, op)
		}
		if strings.Contains(strings.ToLower(op.ID), strings.ToLower(id)) {
			similar = append(similar, strconv.Quote(op.ID))
		}
		all = append(all, op.ID)
	}
	if len(found) == 1 {
		return found[0], nil
	}
	if len(found) > 1 {
		return Operation{}, fmt.Errorf("several operations have this ID: name one as %q or %q", found[0].route(), found[1].route())
	}
	hint := "."
	if len(similar) > 0 {
		hint = "; did you mean " + strings.Join(similar[:min(len(similar), 5)], " or ") + "?"
	} else if nearest := textfmt.Nearest(id, all); nearest != "" {
		hint = fmt.Sprintf("; did you mean %q?", nearest)
	}
	return Operation{}, fmt.Errorf("%s has no such operation%s Omit --operation to list all %d", d.root.file, hint, len(all))
}
