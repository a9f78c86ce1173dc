package config

import (
	"cmp"
	"errors"
	"fmt"
	"strings"

	"go.yaml.in/yaml/v3"

	"github.com/leasehold/leasehold/internal/text/document"
)

// file is a parsed configuration file: its values and their positions, and its lists.
type file struct {
	name   string
	values map[string]any
	places map[string]string
	tools  []Tool
	models []Model
	notify []Notify
}

// readFile parses the file, or content if that is set, strictly. It returns an error only if parsing cannot continue, and adds
// other errors to p.
func readFile(name string, content *yaml.Node, known map[string]leaf, p *problems) (file, error) {
	f := file{name: name, values: map[string]any{}, places: map[string]string{}}
	if content != nil {
		f.section(copyWithLines(content, 1), "", known, p)
		return f, nil
	}
	if name == "" {
		return f, nil
	}
	root, err := document.Load(name)
	if e, ok := errors.AsType[*document.Error](err); ok {
		return f, &Error{Problems: []Problem{{Key: e.Field, Place: e.Place(), Message: e.Cause}}}
	}
	if err != nil {
		return f, fmt.Errorf("read configuration: %w", err)
	}
	f.section(root, "", known, p)
	return f, nil
}

// copyWithLines copies a tree, which reading would change. A node without a line gets that of its parent.
func copyWithLines(n *yaml.Node, parentLine int) *yaml.Node {
	c := *n
	c.Line = cmp.Or(n.Line, parentLine)
	c.Tag = n.ShortTag()
	c.Content = nil
	for _, child := range n.Content {
		c.Content = append(c.Content, copyWithLines(child, c.Line))
	}
	return &c
}

// section reads one mapping below path.
func (f *file) section(n *yaml.Node, path string, known map[string]leaf, p *problems) {
	if isNull(n) {
		return // A section whose lines are all commented out.
	}
	if n.Kind != yaml.MappingNode {
		p.add(path, f.place(n), "must be a section with keys"+notThis(n))
		return
	}
	seen := map[string]int{}
	for i := 0; i+1 < len(n.Content); i += 2 {
		name, value := n.Content[i], n.Content[i+1]
		key := join(path, name.Value)
		if _, isLeaf := known[key]; !isLeaf && !isSection(key, known) && n.Style&yaml.FlowStyle != 0 && isNull(value) && path != "" {
			// In {dsn: a,b}, b is the rest of a connection string.
			p.add(path, f.place(name), "has a key without a value; put a value with a comma in quotes")
			continue
		}
		if first, dup := seen[key]; dup {
			p.add(key, f.place(name), fmt.Sprintf("is defined twice (first on line %d)", first))
			continue
		}
		seen[key] = name.Line
		f.places[key] = f.place(name)
		if section, rest, dotted := strings.Cut(name.Value, "."); dotted {
			p.add(key, f.place(name), fmt.Sprintf("must be nested: write %s: and %s: below it", section, rest))
			continue
		}
		f.entry(key, value, known, p)
	}
}

func (f *file) entry(key string, value *yaml.Node, known map[string]leaf, p *problems) {
	if key == toolsKey {
		f.tools = readTools(value, f.name, p)
		return
	}
	if key == modelsKey {
		f.models = readModels(value, f.name, p)
		return
	}
	if key == notifyKey {
		f.notify = readNotify(value, f.name, p)
		return
	}
	if l, ok := known[key]; ok {
		v, err := l.parseNode(value)
		if err != nil {
			p.add(key, f.places[key], err.Error())
			return
		}
		f.values[key] = v
		return
	}
	if isSection(key, known) {
		f.section(value, key, known, p)
		return
	}
	p.add(key, f.places[key], "unknown key"+didYouMean(key, keyNames(known)))
}

func isSection(key string, known map[string]leaf) bool {
	for k := range known {
		if strings.HasPrefix(k, key+".") {
			return true
		}
	}
	return false
}

// keyNames lists every key and section. The list is sorted, so that suggestions are deterministic.
func keyNames(known map[string]leaf) []string {
	names := map[string]bool{toolsKey: true, modelsKey: true, notifyKey: true}
	for key := range known {
		for path := key; path != ""; path = parent(path) {
			names[path] = true
		}
	}
	return sortedKeys(names)
}

func parent(key string) string {
	i := strings.LastIndexByte(key, '.')
	return key[:max(i, 0)]
}

func (f *file) place(n *yaml.Node) string { return fmt.Sprintf("%s:%d", f.name, n.Line) }
