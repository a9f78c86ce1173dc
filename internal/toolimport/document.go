// Package toolimport converts operations of an OpenAPI 3.0 or 3.1 document to HTTP tool entries.
//
// An entry loads as printed. An operation that a tool cannot send is refused, and a comment names
// each field or constraint that is left out. The package reads one file and follows no reference
// out of it. No text of the document becomes a placeholder or the name of a secret.
//
// It does not read responses, and does not know whether an operation is safe to repeat.
package toolimport

import (
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"net/url"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"github.com/getkin/kin-openapi/openapi3"
	"go.yaml.in/yaml/v3"

	"github.com/leasehold/leasehold/internal/document"
	"github.com/leasehold/leasehold/internal/spelling"
)

// Document is a parsed OpenAPI document.
type Document struct {
	// Operations are sorted by path and method.
	Operations []Operation
	// Unread names each path whose operations are behind a reference that was not followed.
	Unread []string

	file string
	spec *openapi3.T
}

// Operation is one method of one path.
type Operation struct {
	// ID is the operationId or, without one, text such as "POST /orders".
	ID      string `json:"id"`
	Method  string `json:"method"`
	Path    string `json:"path"`
	Summary string `json:"summary"`
}

func (o Operation) route() string { return o.Method + " " + o.Path }

var supportedVersion = regexp.MustCompile(`^3\.[01](\.|$)`)

// parserNoise matches a repeat of the parser's error, and its line in our JSON copy of the file.
var parserNoise = regexp.MustCompile(`^failed to unmarshal data: .*construct errors:\s*|line 1: `)

// Load reads a YAML or JSON file.
func Load(file string) (*Document, error) {
	spec, err := parse(file)
	if err != nil {
		return nil, err
	}
	d := &Document{Operations: []Operation{}, file: file, spec: spec}
	items := spec.Paths.Map()
	for _, path := range slices.Sorted(maps.Keys(items)) {
		item := cmp.Or(items[path], &openapi3.PathItem{})
		if err := unresolved(item.Extensions); err != nil {
			d.Unread = append(d.Unread, fmt.Sprintf("path %q: %v", path, err))
		}
		methods := item.Operations()
		for _, method := range slices.Sorted(maps.Keys(methods)) {
			op := methods[method]
			d.Operations = append(d.Operations, Operation{
				ID: cmp.Or(op.OperationID, method+" "+path), Method: method, Path: path,
				Summary: shorten(cmp.Or(op.Summary, op.Description), fieldTextLimit),
			})
		}
	}
	return d, nil
}

func parse(file string) (*openapi3.T, error) {
	root, err := document.Load(file)
	if err != nil {
		return nil, err
	}
	switch version := member(root, "openapi"); {
	case member(root, "swagger") != nil:
		return nil, fmt.Errorf("%s is a Swagger 2.0 document: convert it to OpenAPI 3", file)
	case version == nil:
		return nil, fmt.Errorf("%s is not an OpenAPI document: it has no openapi field", file)
	case !supportedVersion.MatchString(version.Value):
		return nil, fmt.Errorf("%s: openapi is %q, not 3.0 or 3.1", file, version.Value)
	}
	// Authors often leave the quotes off a version, which the parser refuses.
	set(root, "openapi", text(member(root, "openapi").Value))
	remove(root, "info")
	prepare(root, root)
	data, err := document.JSON(root)
	if invalid, ok := errors.AsType[*document.Error](err); ok {
		invalid.File = file
	}
	if err != nil {
		return nil, err
	}
	spec, err := openapi3.NewLoader().LoadFromData(data) // this loader refuses external references
	if err != nil {
		return nil, fmt.Errorf("%s: %s", file, parserNoise.ReplaceAllString(err.Error(), ""))
	}
	return spec, nil
}

// unresolvedKey replaces a $ref that has no target in the file. The parser would refuse the whole
// document for it, although most operations may not use it.
const unresolvedKey = "x-leasehold-unresolved"

func unresolved(extensions map[string]any) error {
	if ref, ok := extensions[unresolvedKey]; ok {
		return fmt.Errorf("$ref %q is not a JSON Pointer to a definition in this file, and no other file or URL is read", ref)
	}
	return nil
}

// prepare rewrites what the parser would refuse or lose.
func prepare(n, root *yaml.Node) {
	isNumber := n.ShortTag() == "!!int" || n.ShortTag() == "!!float"
	if isNumber && !json.Valid([]byte(n.Value)) { // such as the postal code 01234
		n.Tag, n.Style = "!!str", yaml.DoubleQuotedStyle
	}
	if ref := member(n, "$ref"); ref != nil && ref.Kind == yaml.ScalarNode && !exists(root, ref.Value) {
		remove(n, "$ref")
		set(n, unresolvedKey, ref)
	}
	if value := member(n, "const"); value != nil && value.ShortTag() == "!!null" {
		remove(n, "const")
		set(n, "enum", sequence(value))
	}
	if d := member(n, "discriminator"); member(d, "propertyName") != nil {
		remove(d, "mapping") // its values are references too
	}
	for _, child := range n.Content {
		prepare(child, root)
	}
}

// exists is false for a loop of references, which the parser would leave empty without an error.
func exists(root *yaml.Node, ref string) bool {
	for range maxDepth {
		target := lookup(root, ref)
		next := member(target, "$ref")
		if next == nil {
			return target != nil
		}
		if lookup(root, next.Value) == nil {
			return true // the error names that reference
		}
		ref = next.Value
	}
	return false
}

func lookup(n *yaml.Node, ref string) *yaml.Node {
	pointer, err := url.PathUnescape(ref)
	if err != nil || !strings.HasPrefix(ref, "#/") {
		return nil
	}
	for token := range strings.SplitSeq(pointer[2:], "/") {
		if i, err := strconv.Atoi(token); err == nil && n.Kind == yaml.SequenceNode && 0 <= i && i < len(n.Content) {
			n = n.Content[i]
			continue
		}
		n = member(n, strings.ReplaceAll(strings.ReplaceAll(token, "~1", "/"), "~0", "~"))
		if n == nil {
			return nil
		}
	}
	return n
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
	} else if nearest := spelling.Nearest(id, all); nearest != "" {
		hint = fmt.Sprintf("; did you mean %q?", nearest)
	}
	return Operation{}, fmt.Errorf("%s has no such operation%s Omit --operation to list all %d", d.file, hint, len(all))
}
