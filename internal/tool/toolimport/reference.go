package toolimport

import (
	"errors"
	"fmt"
	"iter"
	"net/url"
	"path/filepath"
	"slices"
	"strconv"
	"strings"

	"go.yaml.in/yaml/v3"

	"github.com/leasehold/leasehold/internal/text/document"
)

// source is a node and the file that its references are relative to. The node is nil for a missing value.
type source struct {
	node *yaml.Node
	file string
}

func (s source) get(key string) source { return source{member(s.node, key), s.file} }

func (s source) is(kind yaml.Kind) bool { return s.node != nil && s.node.Kind == kind }

// text returns a scalar's text, and "" for null or any other value.
func (s source) text() string {
	if !s.is(yaml.ScalarNode) || s.node.ShortTag() == "!!null" {
		return ""
	}
	return s.node.Value
}

// members yields nothing unless s is a mapping.
func (s source) members() iter.Seq2[string, source] {
	return func(yield func(string, source) bool) {
		if !s.is(yaml.MappingNode) {
			return
		}
		for pair := range slices.Chunk(s.node.Content, 2) {
			if !yield(pair[0].Value, source{pair[1], s.file}) {
				return
			}
		}
	}
}

// items returns nothing unless s is a list.
func (s source) items() []source {
	var list []source
	if s.is(yaml.SequenceNode) {
		for _, n := range s.node.Content {
			list = append(list, source{n, s.file})
		}
	}
	return list
}

// resolver follows references. It reads each file once, when a reference first needs it.
type resolver struct {
	folder string
	roots  map[string]*yaml.Node
}

// resolve returns the end of a chain of references, or s if it is no reference.
func (r *resolver) resolve(s source) (source, error) {
	for range maxDepth {
		if !s.get("$ref").is(yaml.ScalarNode) {
			return s, nil
		}
		var err error
		if s, err = r.follow(s.get("$ref")); err != nil {
			return source{}, err
		}
	}
	return source{}, fmt.Errorf("$ref %q is part of a loop", s.get("$ref").text())
}

// follow returns the target of one $ref value.
func (r *resolver) follow(ref source) (source, error) {
	name, fragment, _ := strings.Cut(ref.text(), "#")
	file := ref.file
	if name != "" {
		u, err := url.Parse(name)
		if err != nil || u.Scheme != "" || strings.HasPrefix(name, "/") {
			return source{}, fmt.Errorf("$ref %q is not a relative path, and no URL is read", ref.text())
		}
		file = filepath.Join(filepath.Dir(file), u.Path)
		if err := r.load(file); err != nil {
			return source{}, fmt.Errorf("$ref %q: %w", ref.text(), err)
		}
	}
	target := lookup(source{r.roots[file], file}, fragment)
	if target.node == nil || name+fragment == "" {
		return source{}, fmt.Errorf("$ref %q is not a JSON Pointer to exactly one definition", ref.text())
	}
	return target, nil
}

// load stays inside the document's folder, so that a downloaded document cannot quote other files.
func (r *resolver) load(file string) error {
	if r.roots[file] != nil {
		return nil
	}
	folder, err := realPath(r.folder)
	if err != nil {
		return err
	}
	target, err := realPath(file)
	if err != nil {
		return err
	}
	relative, err := filepath.Rel(folder, target)
	if err != nil || !filepath.IsLocal(relative) || !slices.Contains([]string{".yaml", ".yml", ".json"}, strings.ToLower(filepath.Ext(target))) {
		return errors.New("only YAML and JSON files in the document's folder or below it are read")
	}
	r.roots[file], err = document.Load(file)
	return err
}

func realPath(name string) (string, error) {
	name, err := filepath.Abs(name)
	if err != nil {
		return "", err
	}
	return filepath.EvalSymlinks(name)
}

// lookup evaluates a JSON Pointer in a URL's fragment. A key that is defined twice matches nothing.
func lookup(s source, fragment string) source {
	pointer, err := url.PathUnescape(fragment)
	tokens := strings.Split(pointer, "/")
	if err != nil || tokens[0] != "" {
		return source{}
	}
	for _, token := range tokens[1:] {
		token = strings.ReplaceAll(strings.ReplaceAll(token, "~1", "/"), "~0", "~")
		var found []source
		for i, item := range s.items() {
			if strconv.Itoa(i) == token {
				found = append(found, item)
			}
		}
		for key, value := range s.members() {
			if key == token {
				found = append(found, value)
			}
		}
		if len(found) != 1 {
			return source{}
		}
		s = found[0]
	}
	return s
}
